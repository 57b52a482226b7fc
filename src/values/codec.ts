// How a slot learns the format of a task's values. The format depends on the version of Skein that built the program: a
// definition without a codec predates tags, and gets plain JSON. Bundles outlive workers, so changes here must be
// additive.

import type { DecodeOptions, MakeFile } from "./decode.ts";
import type { EncodeOptions } from "./encode.ts";

/** A task definition has its `ValueCodec` under this key. */
export const codecMark: unique symbol = Symbol.for("skein.task.codec");

/** Both methods throw an error named "BadValue", which is of the bundle's own class. */
export interface ValueCodec {
  decode(json: string, makeFile: MakeFile, options?: DecodeOptions): unknown;
  encode(value: unknown, options?: Pick<EncodeOptions, "onFile" | "errorMask">): string;
}

export const asInput: DecodeOptions = { isInput: true };
