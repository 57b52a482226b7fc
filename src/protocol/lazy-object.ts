// Object schemas whose fields are built on first use.
//
// A schema takes about 2 kB of heap, and the API has thousands. Most describe responses, which a master reads only for
// the OpenAPI document. Unlike `z.lazy`, these are ordinary object schemas. Reading `shape` builds the fields, and so
// do `extend`, `pick` and `omit`, so use those inside another function.

import { z } from "zod";

/**
 * Like `z.object`, but only for responses. zod treats a lazy shape as recursive, and so would not compile the schema of a
 * request that uses one.
 */
export function lazyObject<Shape extends z.ZodRawShape>(build: () => Shape) {
  let shape: z.ZodRawShape | undefined;
  return new z.ZodObject({
    type: "object",
    get shape() {
      return (shape ??= build());
    },
  }) as ReturnType<typeof z.object<Shape>>; // The constructor is not generic.
}
