namespace Quorate.Storage.Wal;

/// <summary>The write-ahead log is damaged or incomplete (spec 05 §2.7), or a segment is unreadable or locked.</summary>
internal class WalException(string message, Exception? inner = null) : StorageException(message, inner);
