// Explains why a slot could not start. The text omits the slot's folder, so it is the same for every slot.

const textMax = 200;

/** Returns a phrase that can follow a colon in a message. */
export function ailmentOf(reason: string): string {
  const [, node] = /spawn (\/.*) ENOENT/.exec(reason) ?? [];
  if (node !== undefined)
    return `${node} is gone; start the worker again with the Node that is there`;
  if (/ENOSPC|EDQUOT/.test(reason)) return "its disk is full, or has no inodes left";
  if (/EROFS/.test(reason)) return "its disk is read-only";
  if (/EMFILE|ENFILE/.test(reason)) return "no more files can be opened there (ulimit -n)";
  if (/EAGAIN|ENOMEM|pthread_create|Resource temporarily unavailable/.test(reason)) {
    return "no more processes can be started there (ulimit -u, or memory)";
  }
  const [first = ""] = reason.split("\n", 1);
  return first.replace(/\/slots\/-?\d+-[0-9a-f]+\S*/, "/slots").slice(0, textMax);
}
