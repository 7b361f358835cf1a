services:
  recorder:
    image: eclipse-mosquitto:2.0.20
    restart: unless-stopped
    init: true
    command:
      - sh
      - -c
      - while true; do mosquitto_sub -h mosquitto -k 10 -R -v -t 'home/#' >>/logbook/messages; sleep 2; done
    volumes:
      - messages:/logbook
    networks: [iot]

volumes:
  messages:

networks:
  iot:
    external: true
