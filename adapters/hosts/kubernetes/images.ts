/* `images` is the setting `host.images`. */

type Images = Readonly<Record<string, string>>;

/** The version in a tag such as `v3.6.16`, `1.21.4-ent` or `3.5.21-debian-12-r5`. */
const versionInTag = /(?<=^v?|[-_]v?)\d+(\.\d+)*(?=$|[-_])/;

export function parseImage(image: string): { repository: string; tag: string; digest: string | undefined } {
  const [name = '', digest] = image.split('@');
  const [, repository = name, tag = ''] = /^(.*):([^:/]+)$/.exec(name) ?? [];
  return { repository, tag, digest };
}

/** Ignores the repository, because an admission webhook can redirect a pod to a mirror or add a digest. */
function isSameRelease(a: string, b: string): boolean {
  const [first, second] = [parseImage(a), parseImage(b)];
  if (first.digest !== undefined && second.digest !== undefined) return first.digest === second.digest;
  return first.tag === second.tag && (first.tag !== '' || first.digest === second.digest);
}

export function versionOfImage(images: Images, image: string): string | undefined {
  const entries = Object.entries(images);
  const entry =
    entries.find(([, listed]) => listed === image) ??
    entries.find(([, listed]) => isSameRelease(listed, image));
  return entry?.[0] ?? versionInTag.exec(parseImage(image).tag)?.[0];
}

export function imageOfVersion(
  images: Images,
  version: string,
  known: readonly string[],
): string | undefined {
  const exact = images[version] ?? known.find((image) => versionOfImage(images, image) === version);
  if (exact !== undefined) return exact;
  const { repository, tag } = parseImage(known[0] ?? '');
  const derived = `${repository}:${tag.replace(versionInTag, () => version)}`;
  return versionOfImage({}, derived) === version ? derived : undefined;
}
