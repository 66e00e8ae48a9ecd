# build.py adds the navigation, the address and the directories.
site_name: rollcall
use_directory_urls: false
theme:
  name: material
  font: false # The site loads nothing from other hosts.
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: teal
      toggle: {icon: material/weather-night, name: Switch to dark colors}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: teal
      toggle: {icon: material/weather-sunny, name: Switch to light colors}
extra_css: [style.css]
plugins:
  - search:
      separator: '[\s\-.,:;()<>{}\[\]&*"/=]+'
markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
