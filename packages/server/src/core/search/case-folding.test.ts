import { expect, test } from "vitest";
import { ByteWriter, latin1, latin1Bytes, utf8, utf8Bytes } from "../base/index.ts";
import { foldCase, foldedText } from "./case-folding.ts";

const fold = (text: string): string => utf8(latin1Bytes(foldedText(latin1(utf8Bytes(text)))));

test("each letter folds to one letter, whatever the runtime's version of Unicode", () => {
  expect(fold("AZ@[ ÀŸµ ΣςΩ ЖЁ ẞß İı K 𐐀 \u{16ea0} 中")).toBe("az@[ àÿμ σσω жё ßß İı k 𐐨 \u{16ebb} 中");
});

test("bytes that are not UTF-8 stay, also where a range ends within a letter", () => {
  expect(foldedText("\xc3A\xff\x80\xc3\x84\xc3")).toBe("\xc3a\xff\x80\xc3\xa4\xc3");
  const out = new ByteWriter();
  foldCase(utf8Bytes("AÄ"), 0, 2, out);
  expect(latin1(out.view())).toBe("a\xc3");
});

test.runIf(process.versions["unicode"] === "17.0")("letters fold alike exactly if Unicode 17.0 says so", () => {
  const all = Array.from({ length: 0x2_0000 }, (_, codePoint) => String.fromCodePoint(codePoint));
  const cased = all.filter((character) => /[\p{CWCM}\p{CWCF}]/u.test(character));
  const text = cased.join("");
  const wrong = cased.filter((character) => {
    const variants: string[] = text.match(new RegExp(character, "giu"))!;
    return !variants.includes(fold(character)) || variants.some((variant) => fold(variant) !== fold(character));
  });
  expect(wrong).toEqual([]);
});
