using System.ComponentModel;

namespace Quorate.Storage.Wal;

/// <summary>The write-ahead log is damaged or incomplete (spec 05 §2.7), or a segment is unreadable or locked.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public class WalException(string message, Exception? inner = null) : StorageException(message, inner);
