namespace Quorate.Client;

/// <summary>An alarm that a member has raised.</summary>
public sealed record ActiveAlarm(ulong MemberId, AlarmKind Kind);
