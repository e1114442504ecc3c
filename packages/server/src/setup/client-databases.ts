/** Keeps the clients of a setup apart, by giving each a database. */
import { DATABASES } from "../core/base/index.ts";
import { FIRST_CLIENT, invalid } from "./names.ts";
import type { Setup } from "./operator-record.ts";

/** The last database is never assigned, because docs/guide/undo.md restores keys into it. */
const SPARE_DATABASE: number = DATABASES - 1;

/** Returns undefined for a client from before databases were assigned, whose user has all of them. */
export const databaseOfClient = ({ databases = {} }: Setup, client: string): number | undefined =>
  Object.hasOwn(databases, client) ? databases[client] : undefined;

/**
 * Returns the database of a new client: that of `sharedWith`, or else the highest free one. An application that uses
 * several databases takes the low numbers.
 */
export function databaseForNewClient(setup: Setup, sharedWith: string | undefined): number {
  if (sharedWith !== undefined) {
    if (setup.clients.includes(sharedWith)) return databaseOfClient(setup, sharedWith) ?? 0;
    throw invalid(`--share: ${JSON.stringify(sharedWith)} is no client. Name one of ${setup.clients.join(", ")}.`);
  }
  const taken = new Set(Object.values(setup.databases ?? {}));
  for (let database = SPARE_DATABASE - 1; database > 0; database -= 1) if (!taken.has(database)) return database;
  throw invalid(
    `--add-client: all ${SPARE_DATABASE} databases for clients are taken. Use another cluster, or add --share CLIENT, which lets both applications read and delete each other's keys.`,
  );
}

/**
 * Finds the database that each client was given, from its rules as ACL LIST has them. Further databases that an operator
 * has allowed since are low ones, those of the first client, or the spare one.
 */
export function databasesInRules(
  clients: readonly string[],
  users: ReadonlyMap<string, readonly string[]>,
): Record<string, number> {
  const allowedTo = (name: string): number[] | undefined =>
    users
      .get(name)
      ?.find((rule) => rule.startsWith("db="))
      ?.match(/\d+/g)
      ?.map(Number);
  const ofFirst = allowedTo(FIRST_CLIENT) ?? [];
  return Object.fromEntries(
    clients.flatMap((name) => {
      const allowed = allowedTo(name) ?? [];
      const own = allowed.findLast((one) => one < SPARE_DATABASE && !ofFirst.includes(one)) ?? allowed[0];
      return own === undefined ? [] : [[name, own]];
    }),
  );
}

/** Returns a warning if older clients are not kept out of a new client's database. */
export function unrestrictedClients(setup: Setup, database: number): string | undefined {
  const names = setup.clients.filter((client) => databaseOfClient(setup, client) === undefined);
  if (names.length === 0) return undefined;
  return `The setup records no database for ${names.join(", ")}, which may therefore use database ${database} too. Check with \`redis-cli info keyspace\` that it is empty, and restrict each to the databases that it uses, as in \`redis-cli acl setuser ${names[0]} db=0\`.`;
}
