import { expect, test } from 'vitest';
import { imageOfVersion, versionOfImage } from '../../../../adapters/hosts/kubernetes/images.js';

test('the version is read and replaced in any combination of repository, tag and digest', () => {
  for (const repository of ['etcd', 'example.com:5000/v2/etcd-3'])
    for (const tag of ['%', 'v%', '%-0', '%-debian-12-r5', 'release-v%_amd64', 'ubi9-%'])
      for (const digest of ['', '@sha256:1234']) {
        const image = `${repository}:${tag.replace('%', '3.5.35')}${digest}`;
        expect(versionOfImage({}, image), image).toBe('3.5.35');
        expect(imageOfVersion({}, '3.5.35', [image])).toBe(image);
        expect(imageOfVersion({}, '3.6.16', [image])).toBe(`${repository}:${tag.replace('%', '3.6.16')}`);
      }
});

test.each(['store', 'example.com:5000/store', 'store:latest', 'store:4f9c2ab', 'store@sha256:1234'])(
  '%s has a version only if it is listed',
  (image) => {
    expect(versionOfImage({}, image)).toBeUndefined();
    expect(imageOfVersion({}, '2.0', [image])).toBeUndefined();
    expect(versionOfImage({ '1.0': 'store@sha256:99', '2.0': image }, image)).toBe('2.0');
    expect(versionOfImage({ '1.0': 'store@sha256:99', '2.0': image }, `mirror.example.com/${image}`)).toBe(
      '2.0',
    );
  },
);

test('a listed image precedes the template, and a known image precedes a derived one', () => {
  expect(imageOfVersion({ '2.0': 'a:2.0@sha256:1' }, '2.0', ['a:2.0'])).toBe('a:2.0@sha256:1');
  expect(imageOfVersion({}, '1.0', ['a:2.0-r1', 'a:1.0-r7'])).toBe('a:1.0-r7');
});

test("a caller's version cannot select another repository or digest", () => {
  for (const version of ['1@sha256:1', '1/other:1', '$&'])
    expect(imageOfVersion({}, version, ['a:2.0'])).toBeUndefined();
});
