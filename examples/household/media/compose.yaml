services:
  minidlna:
    image: vladgh/minidlna:latest
    restart: unless-stopped
    # Televisions find the server by multicast.
    network_mode: host
    environment:
      PUID: 1000
      PGID: 1000
      MINIDLNA_FRIENDLY_NAME: Household
      MINIDLNA_MEDIA_DIR: /media
      MINIDLNA_PORT: 8200
    volumes:
      - ../library/complete:/media:ro
