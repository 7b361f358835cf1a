# A stack can be restored if its move has switched one volume, has lost the other, and its old member is replaced.
{"driver":"Dir","has_auto_failover":true,"has_networks":true,"has_two_volumes":true,"is_pinned":false}
[{"Seconds":3},{"PowerCut":[{"Source":"Db"},25]}]
[{"Seconds":3},{"Move":["Store",{"Target":"Store"}]}]
[{"Phase":["committed",24]},"DeleteClone"]
[{"Seconds":70},{"Remove":[{"Source":"Db"},25]}]
[{"Seconds":30},"Replace"]
