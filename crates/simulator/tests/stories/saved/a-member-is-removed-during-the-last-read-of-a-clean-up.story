# A move keeps its old volume if the new member is removed while the clean-up's last read waits for it.
{"driver":"Zfs","has_auto_failover":false,"has_networks":true,"has_two_volumes":false,"is_pinned":false}
[{"Seconds":0},{"ScheduleDump":20}]
[{"Seconds":0},{"Move":["Db",{"Target":"Db"}]}]
[{"Phase":["starting",8]},{"DelayRequest":15}]
[{"Request":0},{"Remove":["Acting",40]}]
[{"Seconds":10},{"Move":["Db",{"Third":"Db"}]}]
[{"Request":9},{"Move":["Db",{"Third":"Db"}]}]
[{"Seconds":3},{"Migrate":20}]
[{"Change":["\"stop\"",0]},{"Remove":[{"Target":"Db"},25]}]
