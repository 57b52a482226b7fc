// What can limit the size of a master's archive, and how an operator lifts each limit.

export type ArchiveBound = "archive" | keyof typeof moreSpace;

export const moreSpace = {
  database: "Start the masters with a higher `--database-max` or a bucket (`--store`)",
  disk: "Give each master a larger disk",
} as const;
