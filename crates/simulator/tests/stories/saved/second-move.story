# A move that was paused in its dry run doesn't replace a committed one.
{"driver":"Zfs","has_two_volumes":true,"is_pinned":false}
[{"Seconds":3},{"Move":["Store",{"Third":"Store"}]}]
[{"Request":11},{"Pause":150}]
[{"Seconds":0},{"Move":["Store",{"Target":"Store"}]}]
[{"Phase":["committed",28]},"Resume"]
