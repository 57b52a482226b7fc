// The names of troubles (X11). A name that has an alert in deploy/prometheus is that alert's without "Skein".

/** What the `about` of each trouble names. It is "" for a trouble of the whole cluster. */
export const troubleSubjects = {
  NoWorker: "cluster",
  WorkersSilent: "cluster",
  WorkerSilent: "worker",
  WorkerAiling: "worker",
  WorkerFailing: "worker",
  TaskFailing: "task",
  QueuePaused: "queue",
  NothingFits: "task",
  ArchiveTrouble: "master",
  FolderDeleted: "master",
  DiskFull: "master",
  JournalEngine: "master",
  JournalSlow: "master",
  JournalStalled: "master",
  EventLoopLag: "master",
  MasterStalled: "master",
  MasterAway: "master",
  ClockSkew: "master",
  ServiceShort: "service",
  NoGateway: "cluster",
  ResultsWait: "cluster",
  DataUnreadable: "cluster",
  ScheduleStopped: "schedule",
  TokenEnding: "owner",
  TasksHeld: "cluster",
} as const;
export type TroubleName = keyof typeof troubleSubjects;

export function isTroubleName(name: string): name is TroubleName {
  return Object.hasOwn(troubleSubjects, name);
}

/** A stall keeps the leader from appending, so it is over by the time that it is recorded (X12). */
export function isStall(name: string): boolean {
  return name === "JournalStalled" || name === "MasterStalled";
}

/** Returns undefined for a name that only a newer version knows. */
export function subjectOf(name: string): (typeof troubleSubjects)[TroubleName] | undefined {
  return isTroubleName(name) ? troubleSubjects[name] : undefined;
}
