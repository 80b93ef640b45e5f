# Compiled from cluster.yaml: change that file and run `npm run compile`.
# Values that differ between machines are in .env, so machines of the same shape have the same file.
services:
  starrocks-fe:
    image: ${FE_IMAGE}
    container_name: starrocks-fe
    network_mode: host
    command:
      - bash
      - /opt/starrocks/run/bin/fe-entrypoint.sh
    security_opt:
      - no-new-privileges:true
    cap_drop:
      - NET_RAW
    restart: unless-stopped
    stop_grace_period: 60s
    mem_limit: ${FE_CONTAINER_MEMORY}
    ulimits:
      nofile:
        soft: ${NOFILE}
        hard: ${NOFILE}
      nproc:
        soft: ${NPROC}
        hard: ${NPROC}
    logging:
      driver: json-file
      options:
        max-size: 100m
        max-file: "5"
    labels:
      starrocks-ha.cluster: ${CLUSTER}
      starrocks-ha.service: starrocks-fe
      starrocks-ha.digest: ${FE_DIGEST}
    volumes:
      - ./data/fe/meta:/opt/starrocks/fe/meta
      - ./data/fe/plugins:/opt/starrocks/fe/plugins
      - ./log/fe:/opt/starrocks/fe/log
      - ./conf/fe:/opt/starrocks/run/conf/fe:ro
      - ./run/bin:/opt/starrocks/run/bin:ro
      - ./starrocks-fe.env:/opt/starrocks/run/starrocks-fe.env:ro
      - ./state/fe:/opt/starrocks/run/state/fe
      - ./data/fe/state:/opt/starrocks/run/state-copy
    healthcheck:
      test:
        - CMD
        - curl
        - --noproxy
        - "*"
        - -f
        - http://localhost:${HTTP_PORT}/api/bootstrap
      interval: 10s
      timeout: 5s
      retries: 30
      start_period: 30s
  starrocks-be:
    image: ${BE_IMAGE}
    container_name: starrocks-be
    network_mode: host
    command:
      - bash
      - /opt/starrocks/run/bin/be-entrypoint.sh
    security_opt:
      - no-new-privileges:true
    cap_drop:
      - NET_RAW
    restart: unless-stopped
    stop_grace_period: 120s
    mem_limit: ${BE_CONTAINER_MEMORY}
    ulimits:
      nofile:
        soft: ${NOFILE}
        hard: ${NOFILE}
      nproc:
        soft: ${NPROC}
        hard: ${NPROC}
    logging:
      driver: json-file
      options:
        max-size: 100m
        max-file: "5"
    labels:
      starrocks-ha.cluster: ${CLUSTER}
      starrocks-ha.service: starrocks-be
      starrocks-ha.digest: ${BE_DIGEST}
    volumes:
      - ${BE_STORAGE_0}:/opt/starrocks/be/storage
      - ./log/be:/opt/starrocks/be/log
      - ./conf/be:/opt/starrocks/run/conf/be:ro
      - ./run/bin:/opt/starrocks/run/bin:ro
      - ./starrocks-be.env:/opt/starrocks/run/starrocks-be.env:ro
      - ./state/be:/opt/starrocks/run/state/be
      - ${BE_STATE}:/opt/starrocks/run/state-copy
    healthcheck:
      test:
        - CMD
        - bash
        - /opt/starrocks/run/bin/be-health-check.sh
      interval: 30s
      timeout: 10s
      retries: 3
      start_period: 40s
