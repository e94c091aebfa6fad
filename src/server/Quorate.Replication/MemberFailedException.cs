namespace Quorate.Server.Replication;

/// <summary>The member stops, because continuing could damage its data or make it differ from the other members.</summary>
public sealed class MemberFailedException(string message) : Exception(message);
