using System.ComponentModel;

namespace Quorate.Server.Replication;

/// <summary>
/// The member's database is damaged or missing. If its log is intact, a copy of another member's database can replace it.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class DatabaseLostException(string message, Exception? inner = null) : BootstrapException(message, inner);
