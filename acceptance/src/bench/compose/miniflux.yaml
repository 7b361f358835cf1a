name: bench
services:
  db:
    image: postgres:17
    environment:
      POSTGRES_PASSWORD: only-for-the-bench
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1]
  web:
    image: ghcr.io/miniflux/miniflux:2.2.9
    ports: ["8080:8080"]
    depends_on: { db: { condition: service_healthy } }
    environment:
      ROUND: round-0
      DATABASE_URL: host=db user=postgres sslmode=disable
      PGPASSWORD: only-for-the-bench
      RUN_MIGRATIONS: 1
    healthcheck:
      test: [CMD, /usr/bin/miniflux, -healthcheck, auto]
volumes:
  data:
