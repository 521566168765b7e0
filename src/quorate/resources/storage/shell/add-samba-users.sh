# shellcheck shell=sh
# Adds USERS users, from USER_1, PASSWORD_1 and so on. Gives the passwords to `smbpasswd` as standard input, because
# every user can see the arguments of a program.
name='' password=''
for number in $(seq "$USERS"); do
  eval "name=\$USER_$number password=\$PASSWORD_$number"
  printf '%s\n%s\n' "$password" "$password" | smbpasswd -c "$CONFIGURATION" -s -a "$name" || exit 1
done
