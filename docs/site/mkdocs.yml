# The manual as a web site: `make site`. It must build with MkDocs 1.4 and Material 8 (Debian 12), and with 1.6 and 9 (Debian 13).
site_name: raftd
site_description: Replicated state machines you can curl
site_url: !ENV SITE_URL # Only the page for 404 needs it.
docs_dir: static # hooks.py adds the pages and the navigation.
use_directory_urls: false
strict: true
hooks: [hooks.py]

theme:
  name: material
  custom_dir: theme
  font: false # The theme would load its fonts from Google.
  logo: admin-ui/icon.svg
  favicon: admin-ui/icon.svg
  features: [content.code.copy, navigation.footer, navigation.sections, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: { icon: material/weather-night, name: Switch to dark mode }
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: { icon: material/weather-sunny, name: Switch to light mode }
extra_css: [site.css]

plugins:
  # An option or a path is found by each of its words. An error code or a variable stays one word.
  - search: { separator: '[\s/:=,;()"''-]+|\.\s' }

markdown_extensions:
  - sane_lists
  - pymdownx.highlight
  - pymdownx.superfences
  - toc: { permalink: true, toc_depth: 3 }
