# yaml-language-server: $schema=./compiler/cluster.schema.json
# $schema: ./compiler/cluster.schema.json

cluster: analytics
starrocks: { version: 4.1.10 }
master_host: 192.168.1.10          # the bootstrap FE; role = f(master_host, local_host)
hosts:
  - 192.168.1.10                   # a plain address = FE + BE with every default
  - 192.168.1.11
  - 192.168.1.12
