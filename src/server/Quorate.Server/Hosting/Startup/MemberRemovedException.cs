namespace Quorate.Server.Hosting.Startup;

/// <summary>The member has learned during its start that it was removed from its cluster.</summary>
internal sealed class MemberRemovedException(string message) : IOException(message);
