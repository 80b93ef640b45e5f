all:
  vars:
    ansible_user: deploy
    my_cnf: |
      [client]
      user=root
  hosts:
    lonely:
  children:
    starrocks:
      vars: &shared
        ansible_port: 022
        quoted: "022"
        nothing: ~
      children:
        fe_servers:
          hosts:
            db[1:2]:
              own: first
        be_servers:
          vars:
            <<: *shared
            ansible_port: 2222
            disks: [/d1, /d2]
          hosts:
            db2: { own: second }
            "db3:2200":
fe_servers:
  children:
    observers:
      hosts: db4
  hosts:
    db4: { own: last }
