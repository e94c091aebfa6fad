namespace Quorate.Storage.Files;

/// <summary>
/// The two kinds of file locks that etcd uses. They do not conflict with each other (spec 05 §1.2), except where both are taken
/// with flock, as on macOS.
/// </summary>
internal enum LockKind
{
    /// <summary>A lock by flock. etcd uses it for the database file.</summary>
    Whole,

    /// <summary>
    /// An open-file-description lock of the whole file, or flock if the kernel has none. etcd uses it for the segments of the
    /// write-ahead log.
    /// </summary>
    Record,
}
