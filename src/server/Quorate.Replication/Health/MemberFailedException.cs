namespace Quorate.Replication.Health;

/// <summary>The member stops, because continuing could damage its data or make it differ from the other members.</summary>
internal sealed class MemberFailedException(string message) : Exception(message);
