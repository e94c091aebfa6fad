namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>The collection of tests that keep so many processes busy that a test beside them would run into timeouts.</summary>
[CollectionDefinition(DisableParallelization = true)]
public sealed class RunsAlone;
