import { expect } from "vitest";
import { setReplicaCount } from "../operator-commands.ts";
import { Model } from "./model.ts";

export const change = (model: Model, count: number): void =>
  model.operator((draft) => expect(setReplicaCount(draft, count)).toBeUndefined());

export function turns(model: Model, count: number): void {
  for (let turn = 0; turn < count; turn += 1) model.turn(() => true);
}

/** Each letter is the machine or zone of one node. */
export function modelOn(kind: "machine" | "zone", letters: string, copies: number): Model {
  const model = new Model(letters.length, 3, copies);
  const nodes = new Map([...model.map.nodes].map(([id, info], at) => [id, { ...info, [kind]: letters[at] }]));
  model.map = { ...model.map, nodes };
  model.converge();
  return model;
}
