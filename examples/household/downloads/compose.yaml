services:
  vpn:
    image: qmcgaw/gluetun:v3.39.1
    restart: unless-stopped
    cap_add: [NET_ADMIN]
    devices: [/dev/net/tun]
    ports: ["9091:9091"] # Transmission's web page
    environment:
      VPN_SERVICE_PROVIDER: custom
      VPN_TYPE: wireguard
      WIREGUARD_ENDPOINT_IP: ${VPN_SERVER:?}
      WIREGUARD_ENDPOINT_PORT: ${VPN_PORT:-51820}
      WIREGUARD_PUBLIC_KEY: ${VPN_PUBLIC_KEY:?}
      WIREGUARD_PRIVATE_KEY: ${VPN_PRIVATE_KEY:?}
      WIREGUARD_ADDRESSES: ${VPN_TUNNEL_IP:?}
    healthcheck:
      test: [CMD, /gluetun-entrypoint, healthcheck]
      interval: 10s
      start_period: 1m

  transmission:
    image: linuxserver/transmission:4.0.5
    restart: unless-stopped
    network_mode: service:vpn
    environment:
      PUID: 1000
      PGID: 1000
      USER: admin
      PASS: ${TRANSMISSION_PASSWORD:?}
    volumes:
      - config:/config
      - ../library:/downloads
    depends_on:
      vpn:
        condition: service_healthy

volumes:
  config:
