// Decides whether a schema has replaced text with other text, which may be a decrypted secret. A transform may sort or
// filter a list, so one `InputField` represents the same field in all items of that list.
//
// A reordering is detectable only where it leaves a position without text. So if a schema reorders a list and also
// gives the field a default, a decrypted text that moves to a position without a given value is mistaken for that
// default, and is recorded.

import { orElse } from "../../../lib/untrusted.ts";
import { toBase64 } from "../../../values/binary.ts";
import { allPartsOf, itemsOf, kindOf, ownField } from "./input-parts.ts";

/** Searching a text for each of its pieces takes quadratic time, so the pieces of a longer one count as new text. */
const splitCharsMax = 16_384;

type ValuePair = readonly [given: unknown, parsed: unknown];

interface FieldTexts {
  readonly given: ReadonlySet<string>;
  /** The parsed input lacks one of the given texts. */
  readonly hasLost: boolean;
  /** The items have changed positions, so text where there was nothing need not be a default. */
  readonly hasMoved: boolean;
}

export class InputField {
  readonly #pairs: ValuePair[];
  /** It is inside a list whose length has changed. */
  #isResized = false;
  /** The key null stands for the items of a list. */
  #parts: Map<string | null, InputField> | undefined;
  #texts: FieldTexts | undefined;

  constructor(...pairs: ValuePair[]) {
    this.#pairs = pairs;
  }

  /** A number is a position in a list. */
  at(key: string | number): InputField {
    this.#parts ??= this.#findParts();
    return this.#parts.get(typeof key === "number" ? null : key) ?? new InputField();
  }

  /** Takes the values at one position of this field. */
  hasReplacedText(given: unknown, parsed: unknown): boolean {
    const texts = (this.#texts ??= this.#compareTexts());
    if (!texts.hasLost) return false;
    const replaced = textsIn([given]).join("\n");
    if (replaced === "" && !texts.hasMoved) return false;
    const isPiece = (text: string) => replaced.length <= splitCharsMax && replaced.includes(text);
    return textsIn([parsed]).some((text) => !texts.given.has(text) && !isPiece(text));
  }

  #findParts(): Map<string | null, InputField> {
    const parts = new Map<string | null, InputField>();
    const add = (key: string | null, pair: ValuePair, isResized = false) => {
      const part = parts.get(key) ?? new InputField();
      parts.set(key, part);
      part.#pairs.push(pair);
      part.#isResized ||= this.#isResized || isResized;
    };
    for (const [given, parsed] of this.#pairs) {
      for (const name of new Set([...namesOf(given), ...namesOf(parsed)]))
        add(name, [ownField(given, name), orElse(() => ownField(parsed, name), undefined)]);
      const [before, after] = [itemsOf(given), itemsOf(parsed)];
      for (let i = 0; i < Math.max(before.length, after.length); i++)
        add(null, [before[i], after[i]], before.length !== after.length);
    }
    return parts;
  }

  #compareTexts(): FieldTexts {
    const given = new Set(textsIn(this.#pairs.map(([one]) => one)));
    if (given.size === 0) return { given, hasLost: false, hasMoved: false };
    const kept = new Set(textsIn(this.#pairs.map(([, one]) => one)));
    const hasLost = [...given].some((text) => !kept.has(text));
    const isVacated = ([before, after]: ValuePair) => hasText(before) && !hasText(after);
    return { given, hasLost, hasMoved: this.#isResized || this.#pairs.some(isVacated) };
  }
}

function namesOf(value: unknown): string[] {
  return kindOf(value) === "object" ? Object.keys(Object(value)) : [];
}

function hasText(value: unknown): boolean {
  return textsIn([value]).length > 0;
}

/** Bytes count as text, because a cipher may take or return them. */
function textsIn(values: readonly unknown[]): string[] {
  return allPartsOf(values)
    .map((part) => (kindOf(part) === "bytes" ? toBase64(Object(part)) : part))
    .flatMap((part) => (typeof part === "string" && normalized(part)) || []);
}

/** A change of case or outer whitespace reveals nothing that the given input does not. */
export function normalized(text: string): string {
  return text.trim().toLowerCase();
}
