# The application needs psql and a web server. This variant of busybox is linked statically.
FROM busybox:musl AS tools

FROM postgres:15
COPY --from=tools /bin/busybox /app/busybox
COPY page schema.sql serve sql /app/
USER root
RUN mkdir -p /app/www/cgi-bin && ln -s /app/page /app/www/cgi-bin/index.cgi && \
    ln -s busybox /app/httpd && touch /app/www/alive && chmod -R a+rx /app
USER postgres
STOPSIGNAL SIGTERM
ENTRYPOINT ["/bin/sh"]
CMD ["/app/serve"]
