# The agent continues a broken change of a kept machine once, and starts the machine with its previous settings.
{"driver":"Dir","has_auto_failover":false,"has_networks":false,"has_two_volumes":false,"is_pinned":false,"keeps_root_disk":true}
[{"Phase":["committed",0]},{"Move":["Db",{"Target":"Db"}]}]
[{"Phase":["switching",0]},"Kill"]
[{"Seconds":3},{"Apply":["Db","Broken"]}]
[{"Change":["\"stop\"",8]},"Kill"]
