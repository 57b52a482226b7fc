// A task whose bundle is large enough to travel between workers.
import { defineTask } from "skein";
import { z } from "zod";

export const isText = defineTask({
  name: "is-text",
  run: (value: unknown) => z.string().safeParse(value).success,
});
