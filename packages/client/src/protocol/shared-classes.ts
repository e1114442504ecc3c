interface Class {
  readonly prototype: object;
}

/** The global object has the first copy of each class under this key. */
const FIRST_COPIES = Symbol.for("sherd classes");

/**
 * Makes `instanceof` accept instances of another copy of these classes, because a program can load both the ES module
 * and the CommonJS build. With only one copy, `instanceof` stays the engine's own, which is faster.
 */
export function shareClasses(classes: Readonly<Record<string, Class>>): void {
  if (!(FIRST_COPIES in globalThis)) Reflect.defineProperty(globalThis, FIRST_COPIES, { value: new Map() });
  // The global object may be frozen.
  const firstCopies = Reflect.get(globalThis, FIRST_COPIES) as Map<string, Class> | undefined;
  for (const [name, copy] of Object.entries(classes)) {
    const first = firstCopies?.get(name);
    if (first === undefined) firstCopies?.set(name, copy);
    else for (const type of [first, copy]) recognizeByBrand(type, Symbol.for(`sherd ${name}`));
  }
}

function recognizeByBrand(type: Class, brand: symbol): void {
  if (Object.hasOwn(type, Symbol.hasInstance)) return;
  Object.defineProperty(type.prototype, brand, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: Class, value: unknown): boolean {
      // A subclass inherits this method, and must not accept every instance of its base.
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === "object" && value !== null && brand in value;
    },
  });
}
