#!/bin/sh
# Neither an installation nor an upgrade starts or restarts the broker. A new broker first needs to know the cluster that it shall join,
# and the brokers of a cluster must restart one after the other.
set -e

settings=/etc/troupe/server.properties

# temporary_settings prints the settings that name a directory which the system cleans.
temporary_settings() {
    grep -sE '^\s*(data|log\.dirs?|backup\.url|remote\.storage\.url)\b(.*[=:, ])?/+(tmp|var/tmp|run|var/run|dev/shm)([/, ]|\s*$)' "$settings" |
        grep -v s3://
}

# save_private ROOT keeps systemd from deleting the service's own /tmp or /var/tmp at the next stop or crash. It renames the directory
# that systemd has mounted there. The running broker does not notice that, and continues to write to the same files.
save_private() {
    for private in "$1"/systemd-private-*-troupe.service-*/tmp; do
        [ -d "$private" ] || continue
        # The first star stands for the boot id. The pattern also matches other services, such as backup-troupe.service.
        case ${private#"$1"/systemd-private-*-} in troupe.service-*) ;; *) continue ;; esac
        # Every user can create such a name, but only systemd creates it as root, and closes it to others.
        [ -n "$(find "${private%/tmp}" -maxdepth 0 -type d -user root -perm 700)" ] || continue
        [ -n "$named" ] || [ -n "$(ls -A "$private")" ] || continue
        # Between two mounts, mv would copy the files and delete those that the broker uses.
        parent=$1
        [ "$(mount_of "$1")" != "$(mount_of /var/lib)" ] || parent=/var/lib
        if saved=$(mktemp -d "$parent/troupe-saved.XXXXXX") && mv -T "$private" "$saved"; then
            chmod 0750 "$saved"
            chown troupe:troupe "$saved" # last, since the new owner can replace the directory with a link
            echo "The service's $1 is now $saved."
        else
            echo "The service's $1 could not be saved. Copy $private BEFORE the service stops."
        fi
    done
}

# mount_of DIRECTORY prints the mount that has a directory. Unlike its device, that also differs for a bind mount.
mount_of() { findmnt --noheadings --output ID --target "$1" 2>/dev/null || echo "unknown for $1"; }

# warn_of_temporary_directories saves the files that earlier versions of the service keep in /tmp and /var/tmp, and says what to do next.
warn_of_temporary_directories() {
    named=$(temporary_settings) || true
    moved=$(save_private /tmp; save_private /var/tmp)
    # An earlier upgrade may have saved them.
    [ -z "$named" ] || [ -n "$moved" ] || moved=$(find /var/lib /tmp /var/tmp -maxdepth 1 -name 'troupe-saved.*' -user troupe 2>/dev/null) || true
    [ -n "$named$moved" ] || return 0
    cat <<END
WARNING: The service troupe keeps records or backups in a directory that the system cleans. The new version refuses such a directory once it is empty.
$(printf '%s\n%s\n' "$named" "$moved" | sed '/^$/d; s/^/    /')
A directory troupe-saved.* outlasts a stop of the service, but only in /var/lib does it outlast a reboot. Move the files now:
    systemctl stop troupe
    mv SAVED/DIRECTORY /var/lib/troupe-DIRECTORY    # for each directory; for a store in /var/tmp itself, move all of SAVED
    editor $settings            # name the new directories
    systemctl start troupe
See "Temporary directories" in /usr/share/doc/troupe/cmd/manual/OPERATING.md.
END
}

if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
fi
case "$1:$2" in
configure: | 1:*) # first installation: dpkg passes no old version, and rpm passes the number of installed versions
    echo "Configure the broker in /etc/troupe/server.properties, then start it: systemctl enable --now troupe"
    ;;
configure:* | [2-9]:*)
    echo "A running broker keeps its old version until you restart it: systemctl restart troupe"
    warn_of_temporary_directories >&2
    ;;
esac
