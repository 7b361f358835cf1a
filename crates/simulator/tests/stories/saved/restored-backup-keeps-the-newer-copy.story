# The member of db is removed, and the user restores a backup. The newer copy must stay.
{"driver":"Btrfs","has_auto_failover":false,"has_two_volumes":true,"is_pinned":false}
[{"Seconds":0},{"Stop":"Db"}]
[{"Seconds":30},{"Apply":["Store","Broken"]}]
[{"Seconds":10},{"Restore":["Store","upgrade"]}]
[{"Phase":["switching",4]},{"Move":["Store",{"Third":"Store"}]}]
[{"Seconds":10},"TestRestore"]
[{"Seconds":1},{"Remove":[{"Source":"Db"},25]}]
[{"Phase":["cleaning-up",19]},{"Restore":["Db","backup"]}]
