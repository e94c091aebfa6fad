namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// The collection of tests that keep so many processes busy that a test beside them would run into timeouts. Mark them as
/// <see cref="InteropAttribute"/> too, so that CI runs them in its last stage.
/// </summary>
[CollectionDefinition(DisableParallelization = true)]
public sealed class RunsAlone;
