namespace Quorate.Server.Hosting;

/// <summary>The command line requests the help text.</summary>
public sealed class HelpException() : Exception("help requested");
