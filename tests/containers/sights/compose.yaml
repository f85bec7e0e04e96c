x-look: &look
  image: ${BASE}
  dns: [127.0.0.1]  # an unknown name is not looked up outside
  entrypoint: [python3, /code/look.py]
  volumes: [".:/code:ro"]
x-listens: &listens {test: "ss -ltn | grep :8000", interval: 500ms, retries: 100}
networks:
  other: {internal: true, ipam: {config: [{subnet: 10.215.9.0/24}]}}
volumes: {common: {}, mail: {}}
secrets: {word: {file: ./word.txt}}
configs: {settings: {content: "price=$$5"}}
services:
  root:
    <<: *look
    command: [root, "two words"]
    hostname: main
    working_dir: /made/for/it
    environment: {PRICE: "$$5"}
    extra_hosts: ["far.example:192.0.2.1"]
    links: ["plain:my-plain"]
    volumes: [".:/code:ro", "common:/common", "mail:/var/mail"]
    tmpfs: ["/scratch:mode=750,uid=3,gid=4"]
    secrets: [word]
    configs: [{source: settings, target: /etc/settings, uid: "9", mode: 0440}]
    depends_on:
      prepare: {condition: service_completed_successfully}
      plain: {condition: service_healthy}
      apart: {condition: service_healthy}
      holder: {condition: service_healthy}
  prepare:
    <<: *look
    entrypoint: [sh, -c]
    command: ["echo tried >>/common/made; chown 11:12 /common/made; [ $$(wc -l </common/made) = 3 ]"]
    restart: on-failure
    volumes: ["common:/common"]
  holder:
    <<: *look
    command: holds-locks
    healthcheck: *listens
    volumes: [".:/code:ro", "common:/common"]
  plain:
    <<: *look
    scale: 2
    user: nobody
    group_add: [mail]
    healthcheck: *listens
    networks: {default: {aliases: [also-plain]}}
  apart:
    <<: *look
    init: true
    read_only: true
    cap_drop: [ALL]
    cap_add: [SETGID]
    healthcheck: *listens
    networks: {other: {ipv4_address: 10.215.9.9}}
