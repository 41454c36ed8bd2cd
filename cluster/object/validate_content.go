package object

import (
	"path"
	"slices"
)

func (s *ConfigMapSpec) check(c *checker, at *step) {
	c.dataKeys(sortedKeys(s.Data), sortedKeys(s.BinaryData), at)
	for _, k := range sortedKeys(s.BinaryData) {
		_, twice := s.Data[k]
		c.binary(k, s.BinaryData[k], twice, at)
	}
}

func (s *SecretSpec) check(c *checker, at *step) {
	c.dataKeys(sortedKeys(s.Data), sortedKeys(s.BinaryData), at)
	for _, k := range sortedKeys(s.BinaryData) {
		_, twice := s.Data[k]
		text, _ := s.BinaryData[k].Reveal() // a value that only its digest stands for was checked before
		c.binary(k, Binary(text), twice, at)
	}
}

// dataKeys checks the sorted keys of data and binary_data, which are the paths of files in one tree.
func (c *checker) dataKeys(texts, binary []string, at *step) {
	isKey := func(k string) bool {
		_, text := slices.BinarySearch(texts, k)
		_, bytes := slices.BinarySearch(binary, k)
		return text || bytes
	}
	check := func(field string, keys []string) {
		for _, k := range keys {
			if IsDataKey(k) {
				continue
			}
			here := &step{up: at, name: field, label: k, key: true}
			if why := wrongFilePath(k); why != "" {
				c.fail(here, "Invalid key", "Each key is the relative path of a file, and %q is not: %s.", k, why)
				continue
			}
			for dir := path.Dir(k); dir != "."; dir = path.Dir(dir) {
				if isKey(dir) {
					c.fail(here, "Key is a file and a directory", "%q needs the directory %q, but that is a key too, and so a file. Rename one of them.", k, dir)
				}
			}
		}
	}
	check("data", texts)
	check("binary_data", binary)
}

// binary checks a value of binary_data; twice says that data has its key as well.
func (c *checker) binary(key string, value Binary, twice bool, at *step) {
	here := &step{up: at, name: "binary_data", label: key, key: true}
	if twice {
		c.fail(here, "Key given twice", "%q is in data as well, and both would be the same file. Keep one of them.", key)
	}
	if _, err := value.Bytes(); err != nil {
		c.fail(here, "Invalid value", "%s.", sentence(err.Error()))
	}
}
