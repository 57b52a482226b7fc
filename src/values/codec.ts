// How a slot learns the format of a task's values. The version that built a program decides: a definition
// without a codec is older than tags, and gets plain JSON. Bundles outlive workers, so only add to this.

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
