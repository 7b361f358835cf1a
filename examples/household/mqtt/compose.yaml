services:
  mosquitto:
    image: eclipse-mosquitto:2.0.20
    restart: unless-stopped
    command: mosquitto -c /mosquitto/config/mosquitto.conf
    volumes:
      - ./config:/mosquitto/config
      - data:/mosquitto/data
    networks: [iot]

volumes:
  data:

networks:
  iot:
    name: iot
