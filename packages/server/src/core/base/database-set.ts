import { DATABASES } from "./slots.ts";

/** A set of databases as a bit mask, in which bit N stands for database N. */
export type DatabaseSet = number;

export const NO_DATABASES: DatabaseSet = 0;
export const EVERY_DATABASE: DatabaseSet = 2 ** DATABASES - 1;

export const hasDatabase = (set: DatabaseSet, database: number): boolean => ((set >>> database) & 1) === 1;

export const databaseSetOf = (databases: readonly number[]): DatabaseSet =>
  databases.reduce((set, database) => set | (1 << database), NO_DATABASES);

/** Returns the members in ascending order. */
export const databasesIn = (set: DatabaseSet): number[] =>
  Array.from({ length: DATABASES }, (_, database) => database).filter((database) => hasDatabase(set, database));

/** Returns a phrase such as `databases 1, 2`. */
export function describeDatabases(set: DatabaseSet): string {
  const databases = databasesIn(set);
  if (set === EVERY_DATABASE) return "all databases";
  return `${databases.length === 1 ? "database" : "databases"} ${databases.join(", ")}`;
}
