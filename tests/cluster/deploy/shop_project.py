"""What docs/guides/deploy.md leaves to its reader: the public images, and the application."""
from debian_images import Layer, ShopImages

NGINX_CONF = """\
user nginx;
pid /var/cache/nginx/nginx.pid;
error_log stderr;
events {}
http {
  access_log off;
  client_body_temp_path /var/cache/nginx/body;
  proxy_temp_path /var/cache/nginx/proxy;
  fastcgi_temp_path /var/cache/nginx/fastcgi;
  uwsgi_temp_path /var/cache/nginx/uwsgi;
  scgi_temp_path /var/cache/nginx/scgi;
  include /etc/nginx/conf.d/*.conf;
}
"""

# Like the public image, this one refuses to create a database without a password.
POSTGRES_ENTRYPOINT = """\
#!/bin/sh
set -e
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  echo "${POSTGRES_PASSWORD:?}" >/tmp/password
  initdb --no-sync --no-locale --auth=md5 --pwfile=/tmp/password
  echo 'host all all all md5' >>"$PGDATA/pg_hba.conf"
fi
exec "$@"
"""

APPLICATION = {
    "release": "1\n",
    "Dockerfile": """\
FROM psql
COPY . /app/
RUN chmod +x /app/serve /app/migrate /app/cgi-bin/index.cgi
CMD ["/app/serve"]
""",
    "migrate": """\
#!/bin/sh
exec psql -U postgres -c 'create table if not exists orders (id int primary key)'
""",
    "serve": """\
#!/bin/sh
grep -qx '[0-9]*' /app/release || { echo "invalid release: $(cat /app/release)"; exit 3; }
httpd -f -p 8000 -h /app &
server=$!
trap 'kill $server; while pidof httpd >/dev/null; do sleep 0.1; done' TERM
wait
""",
    # `GET /?NUMBER` stores an order, and `GET /?all` lists them.
    "cgi-bin/index.cgi": """\
#!/bin/sh
sql() { psql -U postgres -qAt -c "$1" 2>&1; }
case $QUERY_STRING in
  '') body=$(cat /app/release) ;;
  *[!0-9]*) body=$(sql 'select id from orders order by id') ;;
  *) body=$(sql "insert into orders values ($QUERY_STRING) returning id") ;;
esac && status=200 || status=500
printf 'Status: %s Done\\r\\nContent-Type: text/plain\\r\\n\\r\\n%s\\n' "$status" "$body"
"""}


def write_application(directory):
    for name, text in APPLICATION.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)


def write_images(directory, traefik):
    """Returns each image's source for `skopeo copy`, by its name."""
    images = ShopImages(directory)
    with Layer(directory / "nginx-conf.tar") as conf:
        conf.file("etc/nginx/nginx.conf", NGINX_CONF)
    with Layer(directory / "entrypoint.tar") as entrypoint:
        entrypoint.file("bin/entrypoint", POSTGRES_ENTRYPOINT, 0o755)
    with Layer(directory / "traefik.tar") as program:
        program.tar.add(traefik.resolve(), "bin/traefik")
    return {
        "nginx:latest": images.write("nginx", [images.nginx, conf], StopSignal="SIGQUIT",
                                     Cmd=["nginx", "-g", "daemon off;"]),
        "postgres:15": images.database(entrypoint),
        "psql:latest": images.write("psql", [images.client]),
        # The client's layer has the dynamic loader.
        "traefik:v3": images.write("traefik", [images.client, program], Entrypoint=["traefik"])}
