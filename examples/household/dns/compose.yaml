services:
  dnsmasq:
    image: dockurr/dnsmasq:2.90
    restart: unless-stopped
    volumes:
      - ./dnsmasq.conf:/etc/dnsmasq.conf:ro
    networks:
      lan:
        ipv4_address: 192.168.1.53

networks:
  lan:
    driver: macvlan
    driver_opts:
      parent: eth0
    ipam:
      config:
        - subnet: 192.168.1.0/24
          gateway: 192.168.1.1
