import { expect, test } from "vitest";
import { hiddenDifferenceOf } from "./invisible-characters.ts";

test("an invisible character is reported without revealing the text", () => {
  expect(hiddenDifferenceOf("pass\u00a0word")).toBe("its character 5 is U+00A0, which cannot be seen");
  expect(hiddenDifferenceOf("\ufeffpassword")).toBe("its character 1 is U+FEFF, which cannot be seen");
  expect(hiddenDifferenceOf("password\r")).toBe("its character 9 is U+000D, which cannot be seen");
  expect(hiddenDifferenceOf("password ")).toBe("it begins or ends with a space");
  expect(hiddenDifferenceOf("“password”")).toBe("the quotation marks around it are part of it");
  expect(hiddenDifferenceOf("cafe\u0301")).toBe("some of its accents are characters of their own");
  expect(hiddenDifferenceOf("caf\ufffd")).toBe("it was not given in UTF-8, so a part of it is lost");
  expect(hiddenDifferenceOf("a \u{1d173}")).toBe("its character 3 is U+1D173, which cannot be seen");
});

test("ordinary text in any language gets no warning", () => {
  for (const text of ["pass word", "café", "東京", 'a"b', "don't", "नमस्ते", "می\u200cخواهم", "👩\u200d🚀", "", '"']) {
    expect(hiddenDifferenceOf(text), text).toBeUndefined();
  }
});
