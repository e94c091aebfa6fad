using System.ComponentModel;

namespace Quorate.Storage;

/// <summary>A file is damaged or has the wrong format. The message names the file, the offset and what was expected.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public class StorageException(string message, Exception? inner = null) : Exception(message, inner);
