/** Tasks that make a worker send each kind of request that it knows. */
import { defineTask } from "skein";

export const twice = defineTask({
  name: "twice",
  run: (text: string) => {
    console.log(`doubling ${text.length}`);
    return text + text;
  },
});

export const length = defineTask({
  name: "length",
  run: (texts: string[]) => texts.join("").length,
});
