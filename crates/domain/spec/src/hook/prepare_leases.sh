# Creates the $folder that the agents of a fleet share, and loads the $table of the leases. nft's errors go to the file $errors.
umask 022;
# Only root may enter the parent. Each agent may have its own range of user ids, so all may write into the folder.
# shellcheck disable=SC2174 # Only the last folder of each path can be missing.
mkdir -p -m 700 "${folder%/*}" && mkdir -p -m 777 "$folder";
nft "$table" 2>"$folder/$errors";
