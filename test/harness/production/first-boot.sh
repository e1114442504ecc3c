#!/bin/sh
# Makes a new container an empty host with Node.js, sshd and the user `admin`, who may use sudo. Then it becomes systemd.
set -eu
if [ $$ != 1 ] || [ "${container-}" != systemd-nspawn ]; then
  echo "This script deletes system files, so it runs only as the first process of a lab's host." >&2
  exit 1
fi

# None of the machine's services start, and no unit that sets up the kernel, devices or the clock.
rm -rf /etc/systemd/system /etc/systemd/system.conf.d /usr/lib/systemd/system/*.wants /usr/lib/systemd/system-generators
rm -rf /etc/profile.d /etc/sudoers.d /etc/ssh /etc/sherd /etc/npmrc /etc/fstab /etc/machine-id /etc/hostname /etc/hosts /etc/resolv.conf /etc/environment
mkdir -p /etc/systemd/system/multi-user.target.wants /etc/systemd/system.conf.d /etc/sudoers.d /etc/ssh /home /root /srv /var/lib /var/log
mkdir -p -m 1777 /var/tmp
for unit in systemd-journald.service dbus.socket dbus.service ssh.service; do
  ln -s "/usr/lib/systemd/system/$unit" /etc/systemd/system/multi-user.target.wants/
done
systemd-machine-id-setup
printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$(uname -n)" > /etc/hosts

# The lab has no route out, and no program may look for a cloud's metadata service either.
echo AWS_EC2_METADATA_DISABLED=true > /etc/environment
printf '[Manager]\nDefaultEnvironment=AWS_EC2_METADATA_DISABLED=true\n' > /etc/systemd/system.conf.d/lab.conf

mkdir /usr/local/bin
ln -s /opt/node/bin/node /usr/local/bin/node
ln -s /opt/npm/bin/npm-cli.js /usr/local/bin/npm
printf 'prefix=/usr/local\noffline=true\nupdate-notifier=false\n' | tee /root/.npmrc > /etc/skel/.npmrc

useradd --create-home --shell /bin/bash --no-user-group --password '*' admin
echo 'admin ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/admin
install --directory --owner admin --mode 700 /home/admin/.ssh
install --owner admin --mode 600 /run/lab/key /home/admin/.ssh/id_ed25519
install --owner admin --mode 600 /run/lab/key.pub /home/admin/.ssh/authorized_keys
install --mode 600 /run/lab/key /etc/ssh/ssh_host_ed25519_key
install --mode 644 /run/lab/known_hosts /etc/ssh/ssh_known_hosts
printf 'HostKey /etc/ssh/ssh_host_ed25519_key\nUsePAM yes\nPrintLastLog no\nSubsystem sftp internal-sftp\n' > /etc/ssh/sshd_config
sed --in-place '/pam_systemd\|pam_motd\|pam_loginuid/d' /etc/pam.d/*

exec /usr/lib/systemd/systemd --unit=multi-user.target --show-status=error
