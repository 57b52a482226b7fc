// Object schemas whose fields are built on first use.
//
// A schema takes about 2 kB of heap, and the API has thousands. An application's master uses few of them: most
// describe responses, which it reads only for the OpenAPI document. Unlike `z.lazy`, these are ordinary object schemas.
// Reading `shape` builds the fields, and so do `extend`, `pick` and `omit`, so use those inside another function.

import { z } from "zod";

/** Like `z.object`. */
export function lazyObject<Shape extends z.ZodRawShape>(build: () => Shape) {
  return objectWith(build, {}) as ReturnType<typeof z.object<Shape>>; // The constructor is not generic.
}

/** Like `z.strictObject`. */
export function lazyStrictObject<Shape extends z.ZodRawShape>(build: () => Shape) {
  return objectWith(build, { catchall: z.never() }) as ReturnType<typeof z.strictObject<Shape>>; // As above.
}

function objectWith(build: () => z.ZodRawShape, more: { catchall?: z.ZodType }): z.ZodObject {
  let shape: z.ZodRawShape | undefined;
  return new z.ZodObject({
    type: "object",
    ...more,
    get shape() {
      return (shape ??= build());
    },
  });
}
