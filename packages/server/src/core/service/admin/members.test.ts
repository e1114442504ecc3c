import { expect, test, vi } from "vitest";
import { LEVEL_6, LEVEL_7, rulesAt, utf8Bytes } from "../../base/index.ts";
import { memberHandlers } from "./members.ts";
import type { AdminSources } from "./sources.ts";

test("the number of replicas cannot be set before level 7", () => {
  const changeMembers = vi.fn();
  const setAt = (level: Parameters<typeof rulesAt>[0]) => {
    const sources = { node: { rulesOf: () => rulesAt(level), changeMembers } } as unknown as AdminSources;
    return memberHandlers(sources)["cluster|set-replicas"]?.([utf8Bytes("5")], undefined);
  };
  expect(setAt(LEVEL_6)).toMatchObject({ text: expect.stringContaining("needs format level 7") });
  expect(changeMembers).not.toHaveBeenCalled();
  setAt(LEVEL_7);
  expect(changeMembers).toHaveBeenCalledOnce();
});
