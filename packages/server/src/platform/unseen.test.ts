import { expect, test } from "vitest";
import { firstUnseen, oddityOf } from "./unseen.ts";

test("an invisible character is reported without revealing the text", () => {
  expect(oddityOf("pass\u00a0word")).toBe("its character 5 is U+00A0, which cannot be seen");
  expect(oddityOf("\ufeffpassword")).toBe("its character 1 is U+FEFF, which cannot be seen");
  expect(oddityOf("password\r")).toBe("its character 9 is U+000D, which cannot be seen");
  expect(oddityOf("password ")).toBe("it begins or ends with a space");
  expect(oddityOf("“password”")).toBe("the quotation marks around it are part of it");
  expect(oddityOf("cafe\u0301")).toBe("some of its accents are characters of their own");
  expect(oddityOf("caf\ufffd")).toBe("it was not given in UTF-8, so a part of it is lost");
  expect(firstUnseen("a \u{1d173}")).toEqual({ at: 2, name: "U+1D173" });
});

test("ordinary text in any language gets no warning", () => {
  for (const text of ["pass word", "café", "東京", 'a"b', "don't", "नमस्ते", "می\u200cخواهم", "👩\u200d🚀", "", '"']) {
    expect(oddityOf(text), text).toBeUndefined();
  }
});
