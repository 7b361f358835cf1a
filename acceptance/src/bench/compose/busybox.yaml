name: bench
services:
  web:
    image: busybox:1.37
    # Without the trap, process 1 ignores SIGTERM, and each stop lasts the whole grace period.
    command: [sh, -c, "trap exit TERM; echo OK >/tmp/healthcheck; httpd -f -p 8080 -h /tmp & wait"]
    ports: ["8080:8080"]
    environment:
      ROUND: round-0
      PASSWORD: only-for-the-bench
    healthcheck:
      test: [CMD, wget, -qO-, "http://127.0.0.1:8080/healthcheck"]
    # A stateless app loses the rest of this file.
    volumes: ["data:/data"]
volumes:
  data:
