# The services of the contract test. The scenario adds $SERVICE and the folder /reports to each, and the image
# probe:plain to those without one. It changes $RELEASE for the upgrade.
# It converts the services with $IN_STACK together, and each other one alone. `../probe` explains the other variables.
name: contract
services:
  plain:
    environment: { ASK: "df -k /dev/shm | grep -q ' 6[45]... ' && echo 64 MB || echo more" }
  image-settings:
    image: ${REGISTRY}/probe:app

  # The command
  command-list:
    command: [one, two words, "", "it's", 'a "b"', $$HOME, "#", 'a\b', é]
  command-text:
    command: serve --title "a 'b' c" a\ b
  entrypoint:
    entrypoint: probe-on-path
    working_dir: /srv
  entrypoint-init:
    entrypoint: /init
  script:
    entrypoint: [sh, -c]
    command:
      - |
        umask 027
        exec /probe "it's" '"quoted"'
  terminal:
    tty: true
    stdin_open: true
  new-folder:
    working_dir: /not/in/the/image
  environment:
    env_file: app.env
    environment: { BOTH: service, FROM_IMAGE: service, HOME: /srv, TEXT: 'a "b" $$c # é=', EMPTY: "", DB_PASSWORD: correct-horse }

  # Users
  user:
    user: "1000"
    healthcheck: { test: [CMD, /probe, check, two words], interval: 5s }
  user-and-group:
    user: app:extra
    environment: { ASK: httpd -p 80 && echo listens }
  unknown-user:
    user: "4242"
  root:
    image: ${REGISTRY}/probe:app
    user: root
    healthcheck: { disable: true }
  nobody:
    user: nobody
    group_add: ["2000"]
  groups-without-capabilities:
    user: "1002"
    group_add: [nogroup]
    cap_drop: [ALL]
  file-capability:
    user: app
    environment: { ASK: "/opt/grep -q 'CapPrm.*1$$' /proc/self/status && echo kept || echo lost" }

  # Names
  hostname:
    hostname: broker
    container_name: box
    environment: { IN_STACK: 1, ASK: hostname, RELEASE: $RELEASE }
  peer:
    depends_on: [hostname]
    extra_hosts: ["nas:127.0.0.9"]
    environment: { IN_STACK: 1, LOOK_UP: hostname box nas, ASK: "nslookup -type=a box. | grep -q ^Name && echo known || echo unknown" }

  # Volumes and files
  volume:
    volumes: ["own:/data", "empty:/new"]
    environment: { LOOK_AT: /data /new, COUNT_IN: /data /tmp, RELEASE: $RELEASE }
  anonymous-volume:
    user: app
    volumes: [/data, { type: volume, target: /new }]
    environment: { LOOK_AT: /data /new, COUNT_IN: /data, RELEASE: $RELEASE }
  image-volume:
    image: ${REGISTRY}/probe:member
    user: app
    environment: { COUNT_IN: /data, RELEASE: $RELEASE }
  image-groups:
    image: ${REGISTRY}/probe:member
  shared-writer:
    volumes: ["shared:/data"]
    environment: { IN_STACK: 1, LOOK_AT: /data }
  shared-reader:
    depends_on: [shared-writer]
    volumes: ["shared:/other:ro"]
    environment: { IN_STACK: 1, LOOK_AT: /other }
  config-folder:
    volumes: ["./config:/srv/config"]
    environment:
      LOOK_AT: /srv/config
      COUNT_IN: /srv/config
      ASK: echo >>/srv/config/app.conf; grep -cx '' /srv/config/app.conf
      RELEASE: $RELEASE
  read-only-files:
    volumes: ["./html:/srv/html:ro", "./single.conf:/etc/single.conf:ro", "./conf.d:/etc/app/conf.d"]
    environment: { LOOK_AT: /srv/html /etc/single.conf /etc/app/conf.d }
  secret:
    user: app
    secrets: [token]
    environment: { LOOK_AT: /run/secrets/token }
  media:
    user: app
    volumes: ["${MEDIA}:/media:ro"]
    environment: { LOOK_AT: /media }
  tmpfs:
    user: app
    tmpfs: /cache:size=8m
    shm_size: 16m
    environment: { LOOK_AT: /cache, ASK: stat -fc %T/%b /cache /dev/shm }

  # Limits and privileges
  limits:
    ulimits: { nofile: { soft: 900, hard: 1000 } }
    sysctls: { net.core.somaxconn: 1234 }
    environment: { ASK: ulimit -Sn; ulimit -Hn; cat /proc/sys/net/core/somaxconn }
  restricted:
    cap_drop: [ALL]
    cap_add: [CHOWN, DAC_OVERRIDE]
    security_opt: ["no-new-privileges:true"]
    read_only: true
    environment: { ASK: grep -e CapEff -e CapBnd /proc/self/status }

  # Health
  shell-check:
    environment: { IN_STACK: 1 }
    working_dir: /srv
    healthcheck: { test: /probe check $$FROM_IMAGE, interval: 5s }
    depends_on: { image-check: { condition: service_healthy } }
  image-check:
    environment: { IN_STACK: 1 }
    image: ${REGISTRY}/probe:app

  # Stops and crashes
  slow-stop:
    stop_grace_period: 1m
    environment: { STOP_SECONDS: 4, RELEASE: $RELEASE }
  too-slow-stop:
    stop_grace_period: 2s
    environment: { STOP_SECONDS: 25 }
  stop-signal:
    stop_signal: SIGUSR1
  init:
    init: true
    environment: { STOP_SECONDS: 4 }
  crashing:
    restart: always
    environment: { CRASH: once, COUNT_IN: /tmp /run /dev/shm }
  early:
    restart: always
    environment: { NEEDS: late }
  late:
    environment: { DELAY: 5 }
volumes: { own: {}, empty: {}, shared: {} }
secrets:
  token: { file: token.txt }
