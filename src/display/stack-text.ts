// Picks the application's frames out of an error's stack, for the views that show them ahead of the full stack.

const frame = /^\s+at /;

/** The frames of Node, of packages, and of Skein when it is linked or bundled and thus outside `node_modules`. */
const foreignFrames = [
  /[ (]node:|\((?:<anonymous>|native|index \d+)\)$|^\s+at <anonymous>$/,
  /[\\/( ]node_modules[\\/]/,
  /skein:in-task/,
  /[\\/]dist[\\/](?:commonjs[\\/](?:producer|sdk|testing|worker)\.cjs|worker[\\/](?:hosted|outcomes|replicas|slots|steps)[\\/])/,
];

/** The first frame of the application, or else the first of all. */
export function topFrame(stack: string): string | undefined {
  const frames = stack.split("\n").filter((line) => frame.test(line));
  return (frames.find((line) => !isForeign(line)) ?? frames[0])?.trim();
}

/**
 * The stack with its messages and causes, but with only the application's frames. Undefined if that would be all of
 * the frames or none, because the full stack is then the only one worth showing.
 */
export function applicationStack(stack: string): string | undefined {
  const lines = stack.split("\n");
  const kept = lines.filter((line) => !isForeign(line));
  const isUseful = kept.length < lines.length && kept.some((line) => frame.test(line));
  return isUseful ? kept.join("\n") : undefined;
}

function isForeign(line: string): boolean {
  return frame.test(line) && foreignFrames.some((pattern) => pattern.test(line));
}
