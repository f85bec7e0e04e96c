"""What labrys puts on a host, and the scripts that remove exactly that.

All files are below one folder, which labrys creates and marks. The mark is outside the node's
home, so a system may empty or replace its home.
"""

from typing import Final

FOLDER: Final = "/var/lib/labrys-run"
HOME: Final = f"{FOLDER}/home"
LOGS: Final = f"{FOLDER}/logs"
_MARK: Final = "created-by-labrys"
_IS_OURS: Final = f"[ ! -L {FOLDER} ] && [ -f {FOLDER}/{_MARK} ]"

TRIAL_CHAIN: Final = "LABRYS-TRIAL"
CHAINS: Final = (
    *("LABRYS", "LABRYS-LOSS", "LABRYS-ANSWERS", "LABRYS-SILENCE", "LABRYS-FLAP"),
    *("LABRYS-DELAY", "LABRYS-LINE", TRIAL_CHAIN),
)
"""A host's own chains may have similar names, such as one that protects a labrys-node."""

CREATE_FOLDER: Final = f"""\
if [ -e {FOLDER} ] || [ -L {FOLDER} ]; then echo taken; exit 0; fi
mkdir {FOLDER} && : >{FOLDER}/{_MARK} && mkdir {HOME} {LOGS}
"""
"""Prints a line, and changes nothing, if the name is taken."""

LIST_PID_FILES: Final = f"""\
{_IS_OURS} || exit 0
for file in {HOME}/*.pid; do [ -e "$file" ] && echo "$file"; done
exit 0
"""

PACK_LOGS: Final = f"if {_IS_OURS} && [ -d {LOGS} ]; then tar -C {FOLDER} -cf - logs; fi"

# A mount in the folder may show the user's files, and a faulty disk elsewhere hides them. The mark
# goes last, so that an interrupted removal can be repeated.
REMOVE_FOLDER: Final = f"""\
{_IS_OURS} || exit 0
cd -P {FOLDER} || exit 1
while read -r source mount _; do
    case "$source $mount" in "labrys-disk "* | *" $PWD/"*) printf '%s\\n' "$mount" ;; esac
done </proc/mounts | sort -r | while read -r mount; do
    umount -l "$(printf %b "$mount")" || exit 1
done || exit 1
find . -xdev -mindepth 1 ! -type d ! -path ./{_MARK} -exec rm -f {{}} + || exit 1
find . -xdev -mindepth 1 -depth -type d -exec rmdir {{}} + || exit 1
rm {_MARK} && cd / && rmdir {FOLDER}
"""

# Only an empty chain can be deleted, so the first attempt shows whether a fault was active.
REMOVE_CHAINS: Final = f"""\
for table in filter mangle; do
    iptables="iptables -w 5 -t $table"
    rules=$($iptables -S 2>&1) || case $rules in *" lock"*) echo "$rules" >&2; exit 1 ;; esac
    for chain in $(echo "$rules" | sed -En 's/^-N ({"|".join(CHAINS)})$/\\1/p'); do
        $iptables -S | sed -n "/^-A .* -j $chain\\$/s/^-A/-D/p" |
            while read -r rule; do $iptables $rule || exit 1; done || exit 1
        $iptables -X $chain 2>/dev/null && continue
        echo $chain
        $iptables -F $chain && $iptables -X $chain || exit 1
    done
done
"""
"""Prints the chains that had rules."""
