# A restore replaces no volume, and is dated an hour ahead. Later copies must count.
{"driver":"Btrfs","has_auto_failover":true,"has_two_volumes":false,"is_pinned":false}
[{"Seconds":30},{"PullCable":[{"Source":"Db"},120]}]
[{"Seconds":3},{"Migrate":20}]
[{"Request":11},{"Abort":"Db"}]
[{"Seconds":3},{"MemberClock":{"ahead":3600,"of":"Acting"}}]
[{"Seconds":3},{"Move":["Web",{"Third":"Web"}]}]
[{"Phase":["copying",0]},{"Remove":[{"Source":"Db"},130]}]
