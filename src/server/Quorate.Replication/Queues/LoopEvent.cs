namespace Quorate.Replication.Queues;

/// <summary>A notification to the member loop from another loop, the transport or a caller.</summary>
internal readonly record struct LoopEvent(LoopEventKind Kind, ulong Number = 0, object? Payload = null);
