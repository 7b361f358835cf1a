services:
  syncthing:
    image: syncthing/syncthing:1.29.4
    restart: unless-stopped
    # Devices find each other by broadcasts.
    network_mode: host
    environment:
      PUID: 1000
      PGID: 1000
    volumes:
      - ./data:/var/syncthing
