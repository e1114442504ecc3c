import { expect, test } from "vitest";
import { zerosAfter } from "./frames.ts";

test.each([
  { what: "begins a page", start: 4_096, end: 4_200, zeros: 3_992 },
  { what: "goes on into the next page", start: 8_000, end: 8_200, zeros: 4_088 },
  { what: "stays in the page of the frame before it", start: 4_200, end: 4_400, zeros: 0 },
  { what: "ends with a page", start: 4_200, end: 12_288, zeros: 0 },
  { what: "begins the part of a page with which its segment ends", start: 16_000, end: 16_400, zeros: 600 },
])("after a frame that $what, $zeros zeros are written", ({ start, end, zeros }) => {
  expect(zerosAfter({ start, end }, 17_000)).toBe(zeros);
});
