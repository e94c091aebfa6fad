namespace Quorate.Replication.Starting;

/// <summary>
/// The member's database is damaged or missing. If its log is intact, a copy of another member's database can replace it.
/// </summary>
internal sealed class DatabaseLostException(string message, Exception? inner = null) : BootstrapException(message, inner);
