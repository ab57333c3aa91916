// A disk on which a guest counts. Write number N goes to block N, modulo the size of the disk. Each block is full of a line with
// that number and the id of its writer.
#pragma once

#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <string>
#include <vector>

class CountedDisk {
 public:
  // Continues after the highest number on the disk.
  CountedDisk(const std::string& path, int flags) : file_(open(path.c_str(), O_RDWR | flags)) {
    if (getrandom(&writer_, sizeof writer_, GRND_INSECURE) < 0 || file_ < 0) {
      Fail("cannot be opened", 0);
      return;
    }
    writers_.resize(static_cast<size_t>(lseek(file_, 0, SEEK_END)) / kBlock);
    if (writers_.empty()) Fail("has no blocks", 0);
    ReadAll([this](size_t place, const char* block) {
      unsigned long number = 0;
      if (sscanf(std::string(block, kLine).c_str(), "%lu %u", &number, &writers_[place]) != 2) return;
      count_ = std::max(count_, number + 1);
    });
    found_ = count_;
    Verify();
  }
  CountedDisk(const CountedDisk&) = delete;
  ~CountedDisk() { close(file_); }

  // Writes and flushes the next number. Checks the block first, because the write would hide a loss there.
  void Count() {
    if (!error_.empty()) return;
    const size_t place = count_ % writers_.size();
    const off_t offset = static_cast<off_t>(place * kBlock);
    if (pread(file_, buffer_, kBlock, offset) != kBlock) return Fail("cannot read block", place);
    Check(place, buffer_);
    if (!error_.empty()) return;
    Fill(buffer_, count_, writer_);
    if (pwrite(file_, buffer_, kBlock, offset) != kBlock || fdatasync(file_) != 0) return Fail("cannot write block", place);
    writers_[place] = writer_;
    count_++;
  }

  void Verify() {
    ReadAll([this](size_t place, const char* block) { Check(place, block); });
  }

  // The writer's id, the writes that it found, the writes until now, and the first error.
  std::string Report() const {
    return std::to_string(writer_) + " " + std::to_string(found_) + " " + std::to_string(count_) + " " + error_;
  }

  bool IsUnplugged() const {
    struct stat status;
    return fstat(file_, &status) != 0 || status.st_nlink == 0;
  }

 private:
  static constexpr ssize_t kBlock = 4096;
  static constexpr size_t kLine = 32;
  static constexpr size_t kBlocksAtOnce = 256;

  static void Fill(char* block, unsigned long number, uint32_t writer) {
    char line[kLine + 1];
    snprintf(line, sizeof line, "%020lu %010u\n", number, writer);
    for (size_t offset = 0; offset < kBlock; offset += kLine) memcpy(block + offset, line, kLine);
  }

  void Check(size_t place, const char* block) {
    char expected[kBlock] = {};
    const size_t size = writers_.size();
    if (place < count_) Fill(expected, place + (count_ - 1 - place) / size * size, writers_[place]);
    if (memcmp(block, expected, kBlock) != 0) Fail("has wrong data in block", place);
  }

  template <typename Visit>
  void ReadAll(Visit visit) {
    for (size_t first = 0; first < writers_.size(); first += kBlocksAtOnce) {
      const size_t blocks = std::min(kBlocksAtOnce, writers_.size() - first);
      const ssize_t length = static_cast<ssize_t>(blocks) * kBlock;
      if (pread(file_, buffer_, blocks * kBlock, static_cast<off_t>(first * kBlock)) != length)
        return Fail("cannot read block", first);
      for (size_t index = 0; index < blocks; index++) visit(first + index, buffer_ + index * kBlock);
    }
  }

  void Fail(const char* what, size_t place) {
    if (error_.empty()) error_ = what + (" " + std::to_string(place));
  }

  alignas(kBlock) static inline char buffer_[kBlocksAtOnce * kBlock];
  const int file_;
  uint32_t writer_ = 0;
  std::vector<uint32_t> writers_;
  unsigned long found_ = 0;
  unsigned long count_ = 0;
  std::string error_;
};
