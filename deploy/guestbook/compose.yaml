# A guestbook: two web servers, a schema migration and PostgreSQL. `shoal deploy` runs it.
# Before the first deployment, put a password of your own into the file db-password.
services:
  web:
    build: app
    ports: ["8080:8000"]
    secrets: [db-password]
    # The base image declares a volume here, which would tie each replica to its node.
    tmpfs: [/var/lib/postgresql/data]
    healthcheck: {test: "/app/busybox wget -qO- http://127.0.0.1:8000/alive", interval: 5s}
    deploy: {replicas: 2}
    depends_on:
      migrate: {condition: service_completed_successfully}

  migrate:
    build: app
    command: [/app/sql, --file=/app/schema.sql]
    secrets: [db-password]
    tmpfs: [/var/lib/postgresql/data]
    depends_on:
      db: {condition: service_healthy}

  db:
    image: postgres:15
    environment:
      POSTGRES_PASSWORD_FILE: /run/secrets/db-password
    secrets: [db-password]
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: {test: "pg_isready -h 127.0.0.1", interval: 5s, start_period: 5m}
    stop_grace_period: 1m

volumes:
  data:

secrets:
  db-password: {file: db-password}
