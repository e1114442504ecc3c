// Runs before every test file. With a fixed seed a counterexample fails every run, and a retry cannot turn it into a
// pass.
import fc from "fast-check";

const DEFAULT_SEED = 1;

const given = process.env["SHERD_PROPERTY_SEED"];
if (given !== undefined && !/^-?\d{1,10}$/.test(given)) {
  throw new Error(`SHERD_PROPERTY_SEED must be an integer of at most 10 digits, not ${JSON.stringify(given)}.`);
}
fc.configureGlobal({ seed: given === undefined ? DEFAULT_SEED : Number(given) });
