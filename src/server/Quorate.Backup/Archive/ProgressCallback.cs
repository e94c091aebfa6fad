namespace Quorate.Backup.Archive;

/// <summary>Tells an operator how far a long piece of work is.</summary>
/// <param name="step">What is being done, such as "copying the base snapshot"; empty when the work is over.</param>
/// <param name="total">The value that <c>done</c> reaches when the step is complete; 0 if the step cannot be measured.</param>
internal delegate void ProgressCallback(string step, long done = 0, long total = 0);
