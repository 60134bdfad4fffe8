#include "server/etcd_backup/bolt.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/machine/etcd/key_range.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

enum {
    PAGE_SIZE_MIN = 512,
    PAGE_SIZE_MAX = 1 << 20,
    NODE_SIZE_MAX = 1 << 30, /* A page with its overflow pages. bbolt puts only a few large values into one. */
    KEY_SIZE_MAX = 32768,    /* bbolt's limit. */
    DEPTH_MAX = 32
};

static bool report_damage(struct bolt_reader *reader, const char *damage) {
    reader->damage = damage;
    return false;
}

static bool read_bytes(struct bolt_reader *reader, uint64_t offset, char *out_bytes, size_t size) {
    if (!reader->file->operations->read(reader->file, offset, out_bytes, size)) {
        reader->read_error = errno;
        return false;
    }
    return true;
}

/* -- Meta pages -- */

bool bolt_has_magic(struct snapshot_blob *file) {
    char meta[BOLT_META_SIZE];
    return file->size >= sizeof meta && file->operations->read(file, 0, meta, sizeof meta) &&
           bolt_get(meta, bolt_meta_magic) == BOLT_MAGIC;
}

/* Adopts the meta page at `offset` if it is valid, and newer than the adopted one. */
static void read_meta(struct bolt_reader *reader, uint64_t offset) {
    char meta[BOLT_META_SIZE];
    if (!read_bytes(reader, offset, meta, sizeof meta)) {
        return;
    }
    uint64_t page_size = bolt_get(meta, bolt_meta_page_size);
    uint64_t transaction = bolt_get(meta, bolt_meta_transaction);
    bool valid = bolt_get(meta, bolt_meta_magic) == BOLT_MAGIC && bolt_get(meta, bolt_meta_version) == BOLT_VERSION &&
                 bolt_get(meta, bolt_meta_checksum) == bolt_checksum(meta) && page_size >= PAGE_SIZE_MIN &&
                 page_size <= PAGE_SIZE_MAX && (offset == 0 || offset == page_size);
    if (valid && (reader->page_size == 0 || transaction > reader->transaction)) {
        reader->page_size = page_size;
        reader->pages = bolt_get(meta, bolt_meta_pages);
        reader->root = bolt_get(meta, bolt_meta_root);
        reader->transaction = transaction;
    }
}

bool bolt_open(struct bolt_reader *reader, struct snapshot_blob *file, uint64_t size) {
    *reader = (struct bolt_reader){.file = file};
    /* If the first page is invalid, the page size is unknown. So the second page is tried at every possible offset. */
    for (uint64_t offset = 0; offset <= PAGE_SIZE_MAX && offset + BOLT_META_SIZE <= size;
         offset = offset == 0 ? PAGE_SIZE_MIN : 2 * offset) {
        if (reader->page_size == 0 || offset == reader->page_size) {
            read_meta(reader, offset);
        }
    }
    if (reader->read_error != 0) {
        return false;
    }
    if (reader->page_size == 0) {
        return report_damage(reader, "it has no valid meta page");
    }
    return reader->pages <= size / reader->page_size || report_damage(reader, "it has fewer pages than it records");
}

/* -- Trees -- */

struct walk {
    struct bolt_reader *reader;
    enum bolt_order order;
    uint64_t flags; /* The flags that every record must have. */
    bolt_visitor visit;
    void *context;
    uint64_t pages_left;         /* The budget, which ends a walk through a cycle or through shared subtrees. */
    size_t previous_size;        /* 0 before the first record. */
    char previous[KEY_SIZE_MAX]; /* The key of the previous record. */
};

static bool visit_record(struct walk *walk, struct json_span key, struct json_span value) {
    if (key.size == 0 || key.size > KEY_SIZE_MAX) {
        return report_damage(walk->reader, "a record has an invalid key");
    }
    if (walk->previous_size > 0) {
        int difference = key_compare(key, (struct json_span){walk->previous, walk->previous_size});
        if (walk->order == BOLT_ASCENDING ? difference <= 0 : difference >= 0) {
            return report_damage(walk->reader, "its records are not in order");
        }
    }
    memcpy(walk->previous, key.data, key.size);
    walk->previous_size = key.size;
    return walk->visit(walk->context, key, value);
}

/* Visits the record of the leaf element at offset `at`. `io_unused` counts the bytes of the node that no record has used
 * yet, so that overlapping records cannot multiply the data. */
static bool visit_element(struct walk *walk, struct json_span node, size_t at, uint64_t *io_unused) {
    const char *element = node.data + at;
    uint64_t position = at + bolt_get(element, bolt_leaf_position);
    uint64_t key_size = bolt_get(element, bolt_leaf_key_size);
    uint64_t value_size = bolt_get(element, bolt_leaf_value_size);
    if (position + key_size + value_size > node.size || key_size + value_size > *io_unused) {
        return report_damage(walk->reader, "a record exceeds its page");
    }
    if (bolt_get(element, bolt_leaf_flags) != walk->flags) {
        return report_damage(walk->reader, "a record has the wrong type");
    }
    *io_unused -= key_size + value_size;
    const char *key = node.data + position;
    return visit_record(walk, (struct json_span){key, key_size}, (struct json_span){key + key_size, value_size});
}

static bool walk_page(struct walk *walk, uint64_t number, unsigned depth);

static bool walk_node(struct walk *walk, struct json_span node, unsigned depth) {
    if (node.size < BOLT_PAGE_HEADER_SIZE) {
        return report_damage(walk->reader, "a page is too short");
    }
    uint64_t kind = bolt_get(node.data, bolt_page_kind);
    size_t count = bolt_get(node.data, bolt_page_count);
    size_t end = BOLT_PAGE_HEADER_SIZE + (count * BOLT_ELEMENT_SIZE);
    if (end > node.size || (kind != BOLT_LEAF && (kind != BOLT_BRANCH || count == 0))) {
        return report_damage(walk->reader, "a page has an invalid header");
    }
    uint64_t unused = node.size - end;
    bool ok = true;
    for (size_t i = 0; ok && i < count; i++) {
        size_t at = BOLT_PAGE_HEADER_SIZE + ((walk->order == BOLT_ASCENDING ? i : count - 1 - i) * BOLT_ELEMENT_SIZE);
        ok = kind == BOLT_LEAF ? visit_element(walk, node, at, &unused)
                               : walk_page(walk, bolt_get(node.data + at, bolt_branch_child), depth + 1);
    }
    return ok;
}

/* Reads a page with its overflow pages. Returns false on an error. The caller frees `*out_bytes` in either case. */
static bool read_node(struct walk *walk, uint64_t number, char **out_bytes, size_t *out_size) {
    struct bolt_reader *reader = walk->reader;
    const uint64_t page_size = reader->page_size;
    *out_bytes = memory_alloc(page_size);
    if (number < BOLT_META_PAGES || number >= reader->pages) {
        return report_damage(reader, "it refers to a page that does not exist");
    }
    if (!read_bytes(reader, number * page_size, *out_bytes, page_size)) {
        return false;
    }
    uint64_t pages = 1 + bolt_get(*out_bytes, bolt_page_overflow);
    if (bolt_get(*out_bytes, bolt_page_number) != number || pages > reader->pages - number ||
        pages > NODE_SIZE_MAX / page_size) {
        return report_damage(reader, "a page has an invalid header");
    }
    if (pages > walk->pages_left) {
        return report_damage(reader, "it uses a page twice");
    }
    walk->pages_left -= pages;
    *out_size = pages * page_size;
    reader->bytes_read += *out_size;
    *out_bytes = memory_realloc(*out_bytes, *out_size);
    return pages == 1 || read_bytes(reader, (number + 1) * page_size, *out_bytes + page_size, *out_size - page_size);
}

static bool walk_page(struct walk *walk, uint64_t number, unsigned depth) {
    if (depth > DEPTH_MAX) {
        return report_damage(walk->reader, "a tree is too deep");
    }
    char *bytes;
    size_t size;
    bool ok = read_node(walk, number, &bytes, &size) && walk_node(walk, (struct json_span){bytes, size}, depth);
    free(bytes);
    return ok;
}

/* -- Buckets -- */

struct search {
    struct json_span name;
    struct walk *bucket; /* The walk that starts when the bucket is found. */
};

static bool on_bucket(void *context, struct json_span name, struct json_span value) {
    const struct search *search = context;
    if (key_compare(name, search->name) != 0) {
        return true;
    }
    if (value.size < BOLT_BUCKET_SIZE) {
        return report_damage(search->bucket->reader, "a bucket is too short");
    }
    search->bucket->reader->found_bucket = true;
    uint64_t root = bolt_get(value.data, bolt_bucket_root);
    struct json_span inline_leaf = {value.data + BOLT_BUCKET_SIZE, value.size - BOLT_BUCKET_SIZE};
    return root != 0 ? walk_page(search->bucket, root, 0) : walk_node(search->bucket, inline_leaf, 0);
}

static struct walk *create_walk(struct bolt_reader *reader, enum bolt_order order, bolt_visitor visit, void *context) {
    struct walk *walk = memory_zalloc(sizeof *walk);
    walk->reader = reader;
    walk->order = order;
    walk->visit = visit;
    walk->context = context;
    walk->pages_left = reader->pages;
    return walk;
}

bool bolt_walk(struct bolt_reader *reader, const char *bucket, enum bolt_order order, bolt_visitor visit, void *context) {
    struct search search = {.name = json_span_of(bucket), .bucket = create_walk(reader, order, visit, context)};
    struct walk *buckets = create_walk(reader, BOLT_ASCENDING, on_bucket, &search);
    buckets->flags = BOLT_FLAG_BUCKET;
    reader->found_bucket = false;
    bool ok = walk_page(buckets, reader->root, 0);
    free(buckets);
    free(search.bucket);
    return ok;
}

/* -- The writer -- */

enum {
    PAGE_SIZE = 4096,
    CHILDREN_MAX = (PAGE_SIZE - BOLT_PAGE_HEADER_SIZE) / (BOLT_ELEMENT_SIZE + BOLT_WRITER_KEY_SIZE_MAX),
    WASTE_DIVISOR = 8 /* A leaf takes more pages until at most this fraction of it is unused. */
};

/* A page with its overflow pages. */
struct node {
    const struct bolt_bucket *bucket;
    uint64_t page;
    size_t first_record; /* The lowest record in or below the node. */
    size_t first_child;  /* A branch's first child in `nodes`. The other children follow it. */
    uint32_t pages;
    uint16_t count; /* The number of records or children. */
    uint16_t kind;  /* An enum bolt_page_kind. */
};

struct bolt_writer {
    const struct bolt_bucket *buckets;
    uint64_t *roots;         /* Owned. The root page of each bucket. */
    struct bolt_bucket list; /* The bucket whose records are the other buckets. */
    uint64_t list_root;
    struct node *nodes; /* Owned. In the order of the file. */
    size_t node_count;
    size_t node_capacity;
    uint64_t pages;

    size_t next_node;
    char *buffer; /* Owned. The bytes of the current node. */
    size_t buffer_capacity;
    size_t buffer_size;
    size_t buffer_used;
};

/* -- Layout -- */

static size_t count_pages(size_t bytes) {
    return (bytes + PAGE_SIZE - 1) / PAGE_SIZE;
}

static void add_node(struct bolt_writer *writer, struct node node) {
    writer->nodes = memory_grow(writer->nodes, &writer->node_capacity, writer->node_count + 1, sizeof node);
    node.page = writer->pages;
    writer->pages += node.pages;
    writer->nodes[writer->node_count++] = node;
}

/* Adds a leaf that begins with the record `first`. Returns the index of the record after the leaf. */
static size_t add_leaf(struct bolt_writer *writer, const struct bolt_bucket *bucket, size_t first) {
    size_t size = BOLT_PAGE_HEADER_SIZE;
    size_t end = first;
    for (; end < bucket->count; end++) {
        struct bolt_record record = {0};
        bucket->describe(bucket->context, end, &record);
        size_t needed = BOLT_ELEMENT_SIZE + record.key_size + record.value_size;
        size_t capacity = count_pages(size) * PAGE_SIZE;
        if (size + needed > capacity && capacity - size <= capacity / WASTE_DIVISOR) {
            break;
        }
        size += needed;
    }
    assert(end - first < UINT16_MAX); /* Every leaf of WASTE_DIVISOR pages is full enough. */
    add_node(writer, (struct node){.bucket = bucket,
                                   .kind = BOLT_LEAF,
                                   .first_record = first,
                                   .count = (uint16_t)(end - first),
                                   .pages = (uint32_t)count_pages(size)});
    return end;
}

/* Adds the parents of the nodes from `first` on. They share the children evenly, because bbolt panics when it deletes from
 * a branch's only child. */
static void add_branches(struct bolt_writer *writer, size_t first) {
    size_t children = writer->node_count - first;
    for (size_t branches = (children + CHILDREN_MAX - 1) / CHILDREN_MAX; branches > 0; branches--) {
        size_t count = children / branches;
        size_t size = BOLT_PAGE_HEADER_SIZE;
        for (const struct node *child = &writer->nodes[first]; child < &writer->nodes[first + count]; child++) {
            struct bolt_record record = {0};
            child->bucket->describe(child->bucket->context, child->first_record, &record);
            size += BOLT_ELEMENT_SIZE + record.key_size;
        }
        add_node(writer, (struct node){.bucket = writer->nodes[first].bucket,
                                       .kind = BOLT_BRANCH,
                                       .first_record = writer->nodes[first].first_record,
                                       .first_child = first,
                                       .count = (uint16_t)count,
                                       .pages = (uint32_t)count_pages(size)});
        first += count;
        children -= count;
    }
}

/* Adds the nodes of a bucket, level by level. Returns its root page. */
static uint64_t add_tree(struct bolt_writer *writer, const struct bolt_bucket *bucket) {
    size_t level = writer->node_count;
    size_t record = 0;
    do {
        record = add_leaf(writer, bucket, record);
    } while (record < bucket->count);
    while (writer->node_count - level > 1) {
        size_t next_level = writer->node_count;
        add_branches(writer, level);
        level = next_level;
    }
    return writer->nodes[level].page;
}

static void describe_bucket(void *context, size_t index, struct bolt_record *out_record) {
    const struct bolt_writer *writer = context;
    const char *name = writer->buckets[index].name;
    *out_record = (struct bolt_record){.key_size = strlen(name), .value_size = BOLT_BUCKET_SIZE};
    assert(out_record->key_size <= sizeof out_record->key);
    memcpy(out_record->key, name, out_record->key_size);
}

static bool write_bucket(void *context, size_t index, char *out_value) {
    const struct bolt_writer *writer = context;
    bolt_put(out_value, bolt_bucket_root, writer->roots[index]);
    return true;
}

struct bolt_writer *bolt_writer_create(const struct bolt_bucket *buckets, size_t count) {
    struct bolt_writer *writer = memory_zalloc(sizeof *writer);
    writer->buckets = buckets;
    writer->roots = memory_alloc(count * sizeof *writer->roots);
    writer->list =
        (struct bolt_bucket){.count = count, .context = writer, .describe = describe_bucket, .write_value = write_bucket};
    for (int i = 0; i < BOLT_META_PAGES; i++) {
        add_node(writer, (struct node){.kind = BOLT_META, .pages = 1});
    }
    for (size_t i = 0; i < count; i++) {
        writer->roots[i] = add_tree(writer, &buckets[i]);
    }
    writer->list_root = add_tree(writer, &writer->list);
    return writer;
}

void bolt_writer_destroy(struct bolt_writer *writer) {
    if (writer != NULL) {
        free(writer->roots);
        free(writer->nodes);
        free(writer->buffer);
        free(writer);
    }
}

uint64_t bolt_writer_size(const struct bolt_writer *writer) {
    return writer->pages * PAGE_SIZE;
}

/* -- Pages -- */

static void write_meta(const struct bolt_writer *writer, const struct node *node, char *page) {
    _Static_assert(BOLT_WRITER_TRANSACTION == BOLT_META_PAGES - 1, "a meta page's number is its transaction");
    bolt_put(page, bolt_meta_magic, BOLT_MAGIC);
    bolt_put(page, bolt_meta_version, BOLT_VERSION);
    bolt_put(page, bolt_meta_page_size, PAGE_SIZE);
    bolt_put(page, bolt_meta_root, writer->list_root);
    bolt_put(page, bolt_meta_free_list, UINT64_MAX); /* There is none. */
    bolt_put(page, bolt_meta_pages, writer->pages);
    bolt_put(page, bolt_meta_transaction, node->page);
    bolt_put(page, bolt_meta_checksum, bolt_checksum(page));
}

/* Writes the elements of a leaf or a branch, and their keys and values. Returns false if the bucket fails. */
static bool write_elements(const struct bolt_writer *writer, const struct node *node, char *page) {
    const struct bolt_bucket *bucket = node->bucket;
    char *element = page + BOLT_PAGE_HEADER_SIZE;
    char *data = element + ((size_t)node->count * BOLT_ELEMENT_SIZE);
    for (size_t i = 0; i < node->count; i++, element += BOLT_ELEMENT_SIZE) {
        const struct node *child = node->kind == BOLT_BRANCH ? &writer->nodes[node->first_child + i] : NULL;
        size_t index = child != NULL ? child->first_record : node->first_record + i;
        struct bolt_record record = {0};
        bucket->describe(bucket->context, index, &record);
        bolt_put(element, child != NULL ? bolt_branch_position : bolt_leaf_position, (uint64_t)(data - element));
        bolt_put(element, child != NULL ? bolt_branch_key_size : bolt_leaf_key_size, record.key_size);
        memcpy(data, record.long_key != NULL ? record.long_key : record.key, record.key_size);
        data += record.key_size;
        if (child != NULL) {
            bolt_put(element, bolt_branch_child, child->page);
            continue;
        }
        bolt_put(element, bolt_leaf_flags, bucket == &writer->list ? BOLT_FLAG_BUCKET : 0);
        bolt_put(element, bolt_leaf_value_size, record.value_size);
        if (!bucket->write_value(bucket->context, index, data)) {
            return false;
        }
        data += record.value_size;
    }
    return true;
}

static bool write_next_node(struct bolt_writer *writer) {
    assert(writer->next_node < writer->node_count);
    const struct node *node = &writer->nodes[writer->next_node++];
    writer->buffer_size = (size_t)node->pages * PAGE_SIZE;
    writer->buffer_used = 0;
    writer->buffer = memory_grow(writer->buffer, &writer->buffer_capacity, writer->buffer_size, 1);
    char *page = memset(writer->buffer, 0, writer->buffer_size);
    bolt_put(page, bolt_page_number, node->page);
    bolt_put(page, bolt_page_kind, node->kind);
    bolt_put(page, bolt_page_count, node->count);
    bolt_put(page, bolt_page_overflow, node->pages - 1);
    if (node->kind == BOLT_META) {
        write_meta(writer, node, page);
        return true;
    }
    return write_elements(writer, node, page);
}

bool bolt_writer_read(struct bolt_writer *writer, char *out_bytes, size_t size) {
    while (size > 0) {
        if (writer->buffer_used == writer->buffer_size && !write_next_node(writer)) {
            return false;
        }
        size_t available = writer->buffer_size - writer->buffer_used;
        size_t step = MIN(size, available);
        memcpy(out_bytes, writer->buffer + writer->buffer_used, step);
        writer->buffer_used += step;
        out_bytes += step;
        size -= step;
    }
    return true;
}
