namespace Quorate.Server.Hosting;

/// <summary>A malformed command line. The program prints the message to standard error and exits with code 2.</summary>
public sealed class FlagException(string message) : Exception(message);
