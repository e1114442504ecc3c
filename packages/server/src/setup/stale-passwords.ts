/** Finds the files that disagree with the operator's passwords. People may edit them, so only a rotation rewrites them. */
import { join } from "node:path";
import { archiversOf } from "./host-roles.ts";
import { BACKUP_USER, FIRST_CLIENT, OPERATOR, PROXY_USER } from "./names.ts";
import { operatorPath, passwordOf, type Setup } from "./operator-record.ts";
import { readSetupFile } from "./private-files.ts";
import { hashOf } from "./users.ts";

/** Returns the users that the hosts' ACL file has. */
export const seededUsers = ({ clients }: Setup): string[] => [
  OPERATOR,
  BACKUP_USER,
  PROXY_USER,
  ...clients.filter((client) => client === FIRST_CLIENT),
];

/** Lists each file that has a password or its hash, with the password's user. */
export function filesWithPasswords(setup: Setup): (readonly [path: string, user: string])[] {
  const { directory, clients } = setup;
  return [
    ...seededUsers(setup).map((user) => [operatorPath(setup, "users.acl"), user] as const),
    ...archiversOf(setup).map((host) => [join(directory, host, `${BACKUP_USER}.env`), BACKUP_USER] as const),
    ...clients.flatMap((client) => [
      [join(directory, client, `${PROXY_USER}.env`), PROXY_USER] as const,
      [join(directory, client, "app.env"), client] as const,
      [join(directory, client, "user.acl"), client] as const,
    ]),
  ];
}

/** Returns a warning for each such file. The caller must have written the folders. */
export function stalePasswords(setup: Setup): string[] {
  return filesWithPasswords(setup).flatMap(([path, user]) => {
    // Whole words are compared, because the new password may be a part of the old one.
    const [words, password] = [readSetupFile(path).split(/[^\w.-]+/), passwordOf(setup, user)];
    if (words.includes(password) || words.includes(hashOf(password))) return [];
    return `${path} lacks the password in ${operatorPath(setup, "passwords", user)}. To give the cluster and all files a new one, run \`sherd setup rotate ${user}\`. Before the cluster runs, edit one of the two files.`;
  });
}
