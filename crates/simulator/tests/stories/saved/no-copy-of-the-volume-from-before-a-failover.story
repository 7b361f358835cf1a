# The new member dies while the old volume still has the live name.
{"driver":"Zfs","has_auto_failover":false,"has_two_volumes":true,"is_pinned":true}
[{"Seconds":30},{"Protect":"Db"}]
[{"Phase":["starting",0]},{"PowerCut":[{"Source":"Db"},35]}]
[{"Seconds":21},"FenceConfirm"]
[{"Seconds":10},{"Move":["Store",{"Third":"Store"}]}]
[{"Phase":["switching",28]},"Resume"]
[{"Seconds":10},"TestRestore"]
[{"Change":["app.",8]},{"Remove":["Acting",130]}]
[{"Seconds":135},"Replace"]
[{"Seconds":60},{"Start":"Db"}]
