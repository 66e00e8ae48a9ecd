# build.py adds the navigation, the address and the directories.
site_name: rollcall
use_directory_urls: false
theme:
  name: material
  font: false # The site loads nothing from other hosts.
  palette:
    primary: teal
extra_css: [style.css]
plugins:
  - search:
      separator: '[\s\-.,:;()<>{}\[\]&*"/=]+'
markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
