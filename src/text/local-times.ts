// A master does not know its reader's time zone, so the times in its messages are in ISO 8601. The command line and the
// dashboard convert them to the reader's time zone.

const isoTime = /\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z/g;
/** Some sentences of the timeline have only a time of day. */
const utcTime = /\b(?<!\d{4}-\d\d-\d\d )(\d\d:\d\d:\d\d) UTC\b/g;
const months = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");

/** Formats a time for use in a master's message. */
export function sentenceTime(wall: number): string {
  return new Date(wall).toISOString().replace(/\.\d+/, "");
}

/** Turns each time in a sentence into "14:02:58". A time on another day than `today` gets its date. */
export function withLocalTimes(sentence: string, today: number): string {
  const day = new Date(today).toISOString().slice(0, 10);
  const local = sentence.replaceAll(utcTime, (whole, time: string) => {
    const date = new Date(`${day}T${time}Z`);
    return Number.isNaN(date.getTime()) ? whole : date.toTimeString().slice(0, 8);
  });
  return local.replaceAll(isoTime, (time) => {
    const date = new Date(time);
    if (Number.isNaN(date.getTime())) return time;
    const clock = date.toTimeString().slice(0, 8);
    const isToday = date.toDateString() === new Date(today).toDateString();
    return isToday ? clock : `${date.getDate()} ${months[date.getMonth()]} ${clock}`;
  });
}
