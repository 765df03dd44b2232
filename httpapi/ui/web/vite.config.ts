import { readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { defineConfig, type Plugin } from 'vite';

// The binary embeds the assets compressed, which makes it half a megabyte smaller.
const gzipAssets: Plugin = {
  name: 'gzip-assets',
  writeBundle({ dir = '.' }) {
    for (const name of readdirSync(join(dir, '_static'))) {
      const path = join(dir, '_static', name);
      writeFileSync(`${path}.gz`, gzipSync(readFileSync(path), { level: 9 }));
      rmSync(path);
    }
  },
};

export default defineConfig({
  base: './', // the agent chooses the path at run time
  plugins: [gzipAssets],
  build: {
    outDir: '../assets',
    emptyOutDir: true,
    assetsDir: '_static',
    assetsInlineLimit: 0, // the CSP forbids data: URLs
    chunkSizeWarningLimit: 600, // the editor, which loads on demand
    license: { fileName: '_static/licenses.txt' },
    modulePreload: { polyfill: false },
  },
  server: { proxy: { '/v1': { target: 'http://127.0.0.1:8500' } } },
});
