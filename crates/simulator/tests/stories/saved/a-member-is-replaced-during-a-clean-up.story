# A move keeps its old volume if the new member is replaced while a request of the clean-up waits for it.
{"driver":"Zfs","has_auto_failover":false,"has_two_volumes":false,"is_pinned":false}
[{"Seconds":30},{"Move":["Db",{"Third":"Db"}]}]
[{"Phase":["cleaning-up",0]},{"Remove":[{"Target":"Db"},25]}]
[{"Seconds":30},"Replace"]
