using System.ComponentModel;

namespace Quorate.Server.Replication;

/// <summary>The member stops, because continuing could damage its data or make it differ from the other members.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class MemberFailedException(string message) : Exception(message);
