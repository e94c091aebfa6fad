namespace Quorate.Server.Hosting.Configuration;

/// <summary>The command line requests the help text.</summary>
internal sealed class HelpException() : Exception("help requested");
