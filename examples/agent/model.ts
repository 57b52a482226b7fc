// Stands in for a language model. It streams a canned answer word by word, and needs no network.
import { setTimeout } from "node:timers/promises";

export async function* complete(prompt: string, signal: AbortSignal): AsyncGenerator<string> {
  for (const token of answerTo(prompt).split(/(?<= )/)) {
    await setTimeout(80, undefined, { signal });
    yield token;
  }
}

function answerTo(prompt: string): string {
  const [verb, ...words] = prompt.split(" ");
  const subject = words.join(" ");
  if (verb === "plan")
    return `Three days in ${subject}: the old town first, then the museums, and a day by the water. `;
  if (verb === "offer")
    return `I have reserved room ${subject} near the station. Shall I keep it? `;
  return `Room ${subject} is yours. Have a good trip!`;
}
