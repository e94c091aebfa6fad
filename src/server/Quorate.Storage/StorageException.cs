namespace Quorate.Storage;

/// <summary>
/// Stored data is damaged, has the wrong format, or cannot be accessed. Where they are known, the message names the file, the
/// offset and what was expected.
/// </summary>
internal class StorageException(string message, Exception? inner = null) : Exception(message, inner);
