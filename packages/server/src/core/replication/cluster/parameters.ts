/** The parameters of CONFIG SET that the cluster map stores for all nodes. The map does not interpret them. */

import { type Check, isCount, objectWith } from "./json.ts";

/** Values by the parameters' names, as CONFIG GET shows them. */
export type ParameterValues = Readonly<Record<string, string>>;

export interface StoredParameter {
  readonly value: string;
  /** The version of the map in which the parameter was last set, even if it kept its value. */
  readonly version: number;
}

export type StoredParameters = Readonly<Record<string, StoredParameter>>;

/** No parameter has a longer name or accepts a longer value. The number of names is fixed by each release. */
const NAME = /^[a-z][a-z0-9-]{0,63}$/;
const VALUE_LENGTH_MAX = 1_024;

const isValue: Check = (value) => typeof value === "string" && value.length <= VALUE_LENGTH_MAX;

const byName =
  (check: Check): Check =>
  (plain) =>
    typeof plain === "object" &&
    plain !== null &&
    !Array.isArray(plain) &&
    Object.entries(plain).every(([name, value]) => NAME.test(name) && check(value));

export const areParameterValues: Check = byName(isValue);
export const areStoredParameters: Check = byName(objectWith({ value: isValue, version: isCount }));

export const withParameters = (
  stored: StoredParameters | undefined,
  values: ParameterValues,
  version: number,
): StoredParameters => ({
  ...stored,
  ...Object.fromEntries(Object.entries(values).map(([name, value]) => [name, { value, version }])),
});

/** Whether each parameter has been set to its value after the map had this version. */
export const wereSetAfter = (stored: StoredParameters | undefined, values: ParameterValues, version: number): boolean =>
  Object.entries(values).every(([name, value]) => stored?.[name]?.value === value && stored[name].version > version);
